about: Vault's audit log
recognise: '"hmac-sha256:'
kind-from: vault.{.type}
id-from: '{digest}' # a request and its response share request.id
own-id: .request.id
subject-from: .request.path
time-from: .time
