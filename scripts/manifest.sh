#!/usr/bin/env bash
# Prints deploy/kubernetes.yaml, which is the Helm chart with fixed values. It needs helm on the PATH.
set -euo pipefail
cd "$(dirname "$0")/.."

cat <<'END'
# Generated from deploy/helm by `make manifest`. Use that chart, or edit a copy of this file. See docs/run/kubernetes.md.
#
# Three nodes. Get a certificate for the names exonode and localhost, and its authority's certificate, ca.crt.
# Push the release's image to your registry, set both `image` fields below, and run:
#
#   exonode init --people ann,bob,cho --kinds 'order.*'
#   kubectl create secret generic exonode-cluster --from-file=cluster.json
#   kubectl create secret generic exonode-tls --from-file=tls.crt --from-file=tls.key --from-file=ca.crt
#   kubectl apply -f kubernetes.yaml
#
# - The pods need three machines, and prefer three zones. To insist on zones, replace ScheduleAnyway with DoNotSchedule,
#   and add `minDomains: 3`, before the first start. The storage class needs `volumeBindingMode: WaitForFirstConsumer`.
# - To upgrade, change both images and add --hold-rules. Remove the flag once you won't need `kubectl rollout undo`.
# - Have Prometheus scrape each pod's port 7482 over HTTPS. The DNS name exonode-peers lists them all.
#
# Deployment exonode-backup backs up to a bucket, and is off by default. Write its settings to backup.env, without quotes:
#
#   LOCATION=s3://acme-backups/exonode
#   RECIPIENT=age1...
#   AWS_ACCESS_KEY_ID=...
#   AWS_SECRET_ACCESS_KEY=...
#
# RECIPIENT is a public key from age-keygen: see docs/run/back-up.md. The token needs the role auditor, without a scope.
# Secret exonode-tls must have the key ca.crt.
#
#   kubectl create secret generic exonode-backup-store --from-env-file=backup.env
#   kubectl create secret generic exonode-backup-client --from-file=token=credentials/auditor.token
#
# Then give it `replicas: 1`, and apply this file. Don't use `kubectl scale`: the next apply would undo it.
END

helm template exonode deploy/helm --values - <<'END' | grep -v -e '^# Source: ' -e '^$'
tlsSecret: exonode-tls
backup:
  enabled: true
  paused: true
  location: $(LOCATION)
  recipients: [$(RECIPIENT)]
  pod:
    envFrom: [{secretRef: {name: exonode-backup-store}}]
END
