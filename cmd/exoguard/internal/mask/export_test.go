package mask

// Prefixes lets the property test cover every well-known prefix.
var Prefixes = prefixes

// Launchers are the last words of the names of settings that start a program.
var Launchers = launchers
