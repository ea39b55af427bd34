about: Okta's System Log, from an event hook, the API, a log stream or the console
recognise:
  - '"alternateId":|"com\.okta\.event_hook"'
  - '^[^\n]*\bactor\.alternate_id\b'
table: '^[\w.", ]*\bactor\.alternate_id\b'
each: .data.events|.
# Amazon EventBridge and shippers wrap the record.
inner: .detail|.message

kind-from: "okta.{.eventType|.event_type|'event'}"
# A hook, the API and the console have different fields for one uuid, which would conflict.
id-from: digest
own-id: .uuid
time-from: '{.published|.timestamp}'
time-zone: UTC # data warehouses leave it out
subject-from: '{.actor.alternateId|.actor.alternate_id|.actor.displayName|.actor.display_name|.actor.id}'
# The alternateId of an application
blank: [unknown]
