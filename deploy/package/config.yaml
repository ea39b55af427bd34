# Settings of exonode.service, named like the flags in exonode-serve(1).
cluster: /etc/exonode/cluster.json
hooks: /etc/exonode/hooks.yaml

# The other nodes, and on the first three hosts the size of the new cluster:
# seeds: [host1, host2, host3]
# bootstrap-expect: 3

# To serve clients on other hosts. The node then issues its own TLS certificate:
# api-listen: 0.0.0.0:7482

# To use your own certificate instead:
# tls-cert: /etc/exonode/tls.crt
# tls-key: /etc/exonode/tls.key
