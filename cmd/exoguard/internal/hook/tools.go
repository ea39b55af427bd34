package hook

import (
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/exonode/exonode/cmd/exoguard/internal/guard"
	"github.com/exonode/exonode/cmd/internal/shell"
)

// builtIn names the tools of all hosts, by action. No two hosts give one name different meanings.
var builtIn = map[guard.Action][]string{
	guard.Shell: {"Bash", "PowerShell", "Shell", "run_shell_command", "shell", "shell_command", "exec_command", "local_shell"},
	guard.Write: {"Write", "Edit", "MultiEdit", "NotebookEdit", "StrReplace", "Delete", "apply_patch", "write_file", "replace"},
	guard.Read:  {"Read", "Glob", "Grep", "LS", "view_image", "read_file", "read_many_files", "list_directory", "glob", "grep_search"},
	guard.Fetch: {"WebFetch", "WebSearch", "web_search", "web_fetch", "google_web_search"},
}

// The fields of built-in tools that name a shell's folder, and a file to write.
var (
	dirFields  = []string{"dir_path", "workdir", "working_directory", "cwd"}
	fileFields = []string{"file_path", "notebook_path", "path"}
)

// remarks returns the fields of a tool's input that don't change what it does. Models write them anew when
// they repeat a call.
func remarks(t *guard.Tool) []string {
	switch {
	case t.Action == guard.Shell:
		return []string{"description", "justification", "timeout", "timeout_ms", "yield_time_ms", "delay_ms", "wait_for_previous"}
	case t.Name == "Agent" || t.Name == "Task":
		return []string{"description"}
	case t.Name == "WebFetch":
		return []string{"prompt"}
	}
	return []string{"wait_for_previous"} // Gemini CLI adds it to every tool
}

// system is what reading a call needs to know about the machine.
type system struct {
	windows bool
	home    string
}

// tool describes the call in the terms that are the same on every host.
func (e *event) tool(h *host, sys system) (guard.Tool, error) {
	t := guard.Tool{Name: e.Tool, Session: e.Session, Context: map[string]any{}}
	if e.Tool == "" {
		return t, errors.New("the hook's input has no tool_name")
	}
	t.Cwd = e.Cwd
	if t.Cwd == "" && len(e.Roots) > 0 {
		t.Cwd = e.Roots[0]
	}
	t.Cwd = sys.abs("", t.Cwd)
	if !sys.isAbs(t.Cwd) {
		t.Unresolved = append(t.Unresolved, "the host didn't name the working directory")
	}
	t.Input = e.input()
	t.Action, t.Server = e.action(h, t.Input)
	for _, name := range remarks(&t) {
		if value, ok := t.Input[name]; ok && (t.Action != guard.MCP || h == gemini) {
			t.Context[name] = value
			delete(t.Input, name)
		}
	}
	for name, value := range map[string]json.RawMessage{"model": e.Model, "agent_type": e.Agent} {
		if value != nil {
			t.Context[name] = value
		}
	}
	if e.UseID != "" {
		t.Context["tool_use_id"] = e.UseID
	}
	switch t.Action {
	case guard.Shell:
		// Claude Code's Bash is Git Bash on Windows. The other hosts use PowerShell there.
		return t, readShell(&t, sys, t.Name == "PowerShell" || sys.windows && h != claudeCode)
	case guard.Write:
		readFiles(&t, sys)
	}
	return t, nil
}

// input returns the members of the tool's input. Cursor sends that of an MCP tool as JSON in a string.
func (e *event) input() (members map[string]json.RawMessage) {
	raw := e.Input
	if text, ok := asText(raw); ok {
		raw = []byte(text)
	}
	if len(raw) > 0 && json.Unmarshal(raw, &members) != nil {
		return map[string]json.RawMessage{"value": e.Input}
	}
	return members
}

func (e *event) action(h *host, input map[string]json.RawMessage) (action guard.Action, server string) {
	if rest, ok := strings.CutPrefix(e.Tool, "mcp__"); ok {
		server, _, _ = strings.Cut(rest, "__")
		return guard.MCP, server
	}
	if e.MCP.Server != "" || h == gemini && strings.HasPrefix(e.Tool, "mcp_") || strings.HasPrefix(e.Tool, "MCP:") {
		return guard.MCP, e.MCP.Server
	}
	for action, names := range builtIn {
		if slices.Contains(names, e.Tool) {
			return action, ""
		}
	}
	if _, ok := asText(input["command"]); ok { // such as Claude Code's Monitor, or a tool of a later version
		return guard.Shell, ""
	}
	return guard.Other, ""
}

// readShell moves a shell call's command and folder out of its input, and reads the command.
func readShell(t *guard.Tool, sys system, powerShell bool) error {
	for _, name := range dirFields {
		if dir, ok := asText(t.Input[name]); ok {
			delete(t.Input, name)
			t.Cwd = sys.abs(t.Cwd, dir)
			if dir != "" {
				break
			}
		}
	}
	field := "command"
	if t.Input[field] == nil {
		field = "cmd"
	}
	var script shell.Script
	var args []string
	switch text, ok := asText(t.Input[field]); {
	case ok && powerShell:
		t.Command = &text
		script = shell.ReadPowerShell(text, t.Cwd)
	case ok:
		t.Command = &text
		script = shell.Read(text, t.Cwd)
	case json.Unmarshal(t.Input[field], &args) == nil && len(args) > 0:
		text = joinWords(args, guard.Quote)
		t.Command = &text
		script = shell.ReadArgs(args, t.Cwd)
	default:
		return fmt.Errorf("the input of the tool %s has no command", t.Name)
	}
	delete(t.Input, field)
	t.Commands = script.Commands
	t.Paths = script.Paths
	t.Unresolved = append(t.Unresolved, script.Unresolved...)
	return nil
}

// readFiles lists the files that a file tool or a patch writes.
func readFiles(t *guard.Tool, sys system) {
	var files []string
	for _, name := range fileFields {
		if file, _ := asText(t.Input[name]); file != "" {
			files = append(files, file)
		}
	}
	if patch, ok := asText(t.Input["command"]); ok && t.Name == "apply_patch" {
		t.Input["patch"] = t.Input["command"]
		delete(t.Input, "command")
		for line := range strings.Lines(patch) {
			for _, header := range []string{"*** Add File: ", "*** Update File: ", "*** Delete File: ", "*** Move to: "} {
				if file, ok := strings.CutPrefix(strings.TrimSpace(line), header); ok {
					files = append(files, file)
				}
			}
		}
	}
	for _, file := range files {
		t.Paths = append(t.Paths, sys.abs(t.Cwd, file))
	}
	slices.Sort(t.Paths)
	t.Paths = slices.Compact(t.Paths)
	if len(t.Paths) == 0 {
		t.Unresolved = append(t.Unresolved, "the call names no file to write")
	}
}

// abs returns a clean path with forward slashes, which is absolute if dir is.
func (s system) abs(dir, name string) string {
	if s.windows {
		name = strings.TrimPrefix(strings.ReplaceAll(name, `\`, "/"), "//?/")
		if strings.HasPrefix(name, "/") && hasDrive(name[1:]) { // Cursor's /c:/Users
			name = name[1:]
		}
		if hasDrive(name) {
			name = strings.ToUpper(name[:1]) + name[1:]
		}
	}
	if rest, ok := strings.CutPrefix(name+"/", "~/"); ok && s.home != "" {
		dir = system{windows: s.windows}.abs("", s.home)
		name = "./" + rest
	}
	if s.isAbs(name) {
		return path.Clean(name)
	}
	return path.Join(dir, name)
}

func (s system) isAbs(name string) bool { return path.IsAbs(name) || s.windows && hasDrive(name) }

func hasDrive(name string) bool { return len(name) >= 2 && name[1] == ':' }
