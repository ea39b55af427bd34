about: Google Cloud audit logs, from gcloud, the Logs Explorer, the API or a sink
aliases: [gcloud, google-cloud]
recognise:
  - 'google\.cloud\.audit\.AuditLog|cloudaudit\.googleapis\.com|"logName": ?"(projects|organizations|folders)/'
  - '^([^\n{]*,)?"?insertId"?,[^\n]*\blogName\b'
table: '^"?(insertId|httpRequest\.\w+)"?,'
each: .entries|.
# BigQuery has its own name for protoPayload.
inner: .protopayload_auditlog

# Entries that aren't audit logs have no method.
kind-from: "gcp.{.protoPayload.methodName|.methodName|'log'}"
# An insertId is only unique together with its project and time.
id-from: digest
own-id: .insertId
time-from: '{.timestamp|.receiveTimestamp}'
time-zone: UTC # data warehouses leave it out
subject-from: >-
  {.protoPayload.authenticationInfo.principalEmail | .authenticationInfo.principalEmail |
  .protoPayload.authenticationInfo.principalSubject | .authenticationInfo.principalSubject |
  .jsonPayload.actor.user}
