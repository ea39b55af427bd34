// @ts-check
// The package's main entry. The folder types has its declarations, with the comments for users.

export { Client } from "./client.js";
export * from "./errors.js";
export { PostgresOutbox } from "./postgres.js";
export { allWorkspaces, workspaceOf } from "./workspaces.js";
