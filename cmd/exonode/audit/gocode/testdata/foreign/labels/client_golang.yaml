# Model-labelled by reading, before the first run of the analysis.
module: github.com/prometheus/client_golang
version: v1.25.0
licence: Apache-2.0
packages: [./prometheus/push]
# It has no record function.
audit: ""
changes:
- {at: prometheus/push/push.go:253, gap: true, entry: Pusher.Delete, why: "a DELETE request"}
- {at: prometheus/push/push.go:308, gap: true, entry: Pusher.Push, why: "a PUT or POST request"}
