about: AWS CloudTrail, from S3, lookup-events, EventBridge or the console's event history
aliases: [aws]
recognise:
  - '"eventSource": ?"[\w.-]+\.amazonaws\.com"|"userIdentity": ?\{|"CloudTrailEvent":|\\"userIdentity\\":'
  - '^"?User name"?,"?AWS access key'
table: '^"?User name"?,"?AWS access key'
each: .Records|.Events|.events|.

# lookup-events, EventBridge, CloudWatch Logs and shippers wrap the record.
# The last part of the ARN is the name that the console shows: a user, a role's session, or root.
inner: .userIdentity.arn|.CloudTrailEvent|.detail|.message
pattern: '^arn:.*[:/](?P<caller>[^:/]+)$'

kind-from: "cloudtrail.{.eventName|.EventName|.Event name|'event'}"
# CloudTrail can deliver a record twice. Its eventID would conflict between two forms of one event.
id-from: digest
own-id: .eventID|.Event ID|.eventid
time-from: '{.eventTime|.EventTime|.Event time|.@timestamp}' # Logstash renames it
time-zone: UTC # data warehouses leave it out
subject-from: >-
  {.userIdentity.userName | .caller | .Username | .User name | .userIdentity.onBehalfOf.userId |
  .userIdentity.invokedBy | .userIdentity.principalId | .userIdentity.accountId}
