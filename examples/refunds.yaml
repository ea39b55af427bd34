# The policy of docs/start/try.md: exonode dev --policy examples/refunds.yaml
environment: production
protect:
  - {what: refund.issue, if: amount > 1000, approvals: 2, by: finance}
teams: {finance: [eve, joe, kim]}
