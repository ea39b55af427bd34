environment: production
unknown_kinds: refuse
separation: static
elevate: {risk: 0.55, fairness: 0.55, privacy: 0.45, novelty: 0.55, security: 0.65}
norm: 0.75
reject: 0.75
overrides:
  - kind: catalog.register
    at_least: escalate
  - kind: catalog.retire
    at_least: escalate
  - kind: cluster.peer.remove
    at_least: escalate
  - kind: workspace.delete
    at_least: escalate
  - gate: chain.emergency
    reject: {risk: 0.95, fairness: 0.9, privacy: 0.75, novelty: 0.75, security: 0.9}
  - gate: governance.amend
    reject: {risk: 0.95, fairness: 0.9, privacy: 0.75, novelty: 0.75, security: 0.9}
  - gate: governance.veto
    reject: {risk: 0.95, fairness: 0.9, privacy: 0.75, novelty: 0.75, security: 0.9}
rules:
  - id: agent.first
    branch: executive
    severity: advisory
    when: gate == 'agent.spawn' && first_time
  - id: agent.reaper
    branch: executive
    severity: blocking
    when: gate == 'agent.kill' && rate(5) >= 10000
  - id: agent.swarm
    branch: executive
    severity: blocking
    when: gate == 'agent.spawn' && rate(5) >= 10000
    shadow: true
  - id: amend.again
    branch: legislative
    severity: warning
    when: gate == 'governance.amend' && rate_all(60) >= 3
  - id: amend.delegated
    branch: legislative
    severity: advisory
    when: gate == 'governance.amend' && on_behalf_of != ''
  - id: amend.unsigned
    branch: legislative
    severity: advisory
    when: gate == 'governance.amend' && !signed
  - id: amend.weekend
    branch: legislative
    severity: advisory
    when: gate == 'governance.amend' && weekday in [0, 6]
  - id: catalog.churn
    branch: legislative
    severity: advisory
    when: kind in ['catalog.register', 'catalog.retire'] && rate(60) >= 100
  - id: cron.churn
    branch: executive
    severity: advisory
    when: gate == 'cron.create' && rate(60) >= 100
  - id: elevate.first
    branch: judicial
    severity: advisory
    when: gate == 'agent.elevate' && first_time
  - id: elevate.often
    branch: judicial
    severity: critical
    when: gate == 'agent.elevate' && rate(60) >= 50
    shadow: true
  - id: emergency.again
    branch: judicial
    severity: warning
    when: gate == 'chain.emergency' && rate_all(60) >= 1
  - id: grant.flood
    branch: judicial
    severity: blocking
    when: gate == 'auth.grant' && rate(60) >= 10000
  - id: mesh.churn
    branch: executive
    severity: advisory
    when: gate in ['mesh.connect', 'mesh.disconnect'] && rate_all(10) >= 100
  - id: power.night
    branch: judicial
    severity: advisory
    when: gate in ['agent.elevate', 'auth.grant', 'workspace.delete'] && (hour < 6 || hour >= 22)
  - id: revoke.mass
    branch: judicial
    severity: critical
    when: gate == 'auth.revoke' && rate(10) >= 100
    shadow: true
  - id: secret.unsigned
    branch: executive
    severity: advisory
    when: kind == 'config.secret.set' && !signed
  - id: tool.burst
    branch: executive
    severity: advisory
    when: gate == 'tool.execute' && rate(1) >= 10000
  - id: tool.unsigned
    branch: executive
    severity: advisory
    when: gate == 'tool.sign' && !signed
  - id: workspace.purge
    branch: executive
    severity: blocking
    when: gate == 'workspace.delete' && rate(60) >= 10000
approvals:
  - count: 1
    roles: [approver]
    ttl: 1d
  - kind: governance.supersede
    count: 3
    roles: [approver, judge, legislator, operator]
    branches: [executive, judicial, legislative]
    ttl: 7d
    wait: 1d
  - gate: governance.amend
    count: 1
    roles: [legislator]
    ttl: 7d
    wait: 1d
  - gate: governance.veto
    count: 1
    roles: [judge]
    ttl: 7d
