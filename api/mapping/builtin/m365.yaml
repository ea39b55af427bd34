about: Microsoft 365's unified audit log, from Purview, Search-UnifiedAuditLog or the APIs
aliases: [microsoft365, o365, office365, purview]
recognise:
  - '"(Workload|OfficeWorkload|[aA]uditData)":'
  - '^(#TYPE .*\n)?[\w", ]*\bAuditData\b'
table: '^(#TYPE .*\n)?[\w", ]*\bAuditData\b'
each: .value|.
json-columns: [AuditData]
inner: .AuditData|.auditData|.message

kind-from: "m365.{.Operation|.Operations|'event'}"
# A search can return one Id several times, in rows that differ.
id-from: digest
own-id: .Id|.OfficeId
# CreationDate is in the format of the computer that exported it, so it is only a fallback.
time-from: '{.CreationTime|.CreationDate|.TimeGenerated}'
time-zone: UTC
subject-from: '{.UserId|.UserIds|.UserKey}'
