// Package web contains the verifier for browsers and Node.js. exonode.js is its API, wasm the
// WebAssembly module behind it, and index.html an example. `make web` builds it into bin/web,
// docs/apps/BROWSER.md describes it, and test/web tests it. No Go program imports this package.
package web
