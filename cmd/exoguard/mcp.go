package main

import "github.com/exonode/exonode/cmd/exoguard/internal/mcp"

func init() {
	commands["mcp"] = command{"mcp -- SERVER...", "Run an MCP server, and check each call of its tools", mcp.Main}
}
