about: Azure activity and resource logs, from az, the API, the portal, Event Hubs or a storage account
recognise:
  - '"([eE]ventDataId|event_data_id|[eE]ventTimestamp)":|"resourceId": ?"/(?i:subscriptions)/'
  - '^"?Correlation id"?,"?Operation name'
table: '^"?Correlation id"?,"?Operation name'
each: .records|.value|.

kind-from: >-
  azure.{.operationName.value | .operationName | .operation_name.value | .OperationNameValue |
  .OperationName.Value | .OperationName | .Operation name | 'event'}
# The portal's CSV file has no ID, and different events can have equal rows.
id-from: '{digest}/{.eventDataId|.event_data_id|.EventDataId|.time|place}'
own-id: .eventDataId|.event_data_id|.EventDataId|.time
time-from: '{.eventTimestamp|.event_timestamp|.EventTimestamp|.time|.Time|.TimeGenerated|.TimeGenerated [UTC]}'
# Some services leave the zone out, but all write UTC.
time-zone: UTC
# Event Hubs and storage accounts get the claims of the caller's token instead of a name.
inner: .identity.claims|.identity.claim|.message
subject-from: >-
  {.caller | .Caller | .Event initiated by |
  .http://schemas.xmlsoap.org/ws/2005/05/identity/claims/upn | .upn |
  .http://schemas.xmlsoap.org/ws/2005/05/identity/claims/name |
  .http://schemas.microsoft.com/identity/claims/objectidentifier | .oid | .appid}
