about: Windows events, from Event Viewer, PowerShell, wevtutil, Winlogbeat, NXLog or Fluent Bit
aliases: [event-viewer, sysmon, winlogbeat]
recognise:
  - 'schemas\.microsoft\.com/win/2004/08/events/event|"(winlog|ProviderGuid|ProviderName|EventSourceName)":|"winlogbeat"|im_msvistalog'
  - &header '^(#TYPE .*\n)?[\w", ]*\b(Date and Time"?,"?Source|TimeCreated|TimeWritten)\b'
table: *header
each: .
last-column: Message
inner: .winlog.event_data|.winlog.user_data|.event_data|.Event.EventData|.Message|.message|.log

# In XML, events can share a line, or have several.
ends: [<Events>, </Event>]
skip: '^\s*(<\?xml[^>]*>)?(</?Events>)?\s*$'
continues: '^[-\s]*($|[^-<\s]|<[^E]|<E[^v]|<Event\w)'
pattern:
  # Several events in a shipper's field would become one entry. This has them refused for their time.
  - (?P<TimeCreated></Event>[-\s]*<Event )
  - (?s)<EventID[^>]*>(?P<EventID>\d+)<.*?SystemTime=['"](?P<TimeCreated>[^'"]+).*?<EventRecordID>(?P<RecordId>\d+)
  - (?s)<Channel>(?P<Channel>[^<]*).*?<Computer>(?P<Computer>[^<]*)(?:</Computer>\s*<Security UserID=['"](?P<UserId>[^'"]+))?
  - (?:<Data Name=['"]|<)SubjectUserName['"]?>(?P<SubjectUserName>[^<]+)
  - <Data Name=['"]TargetUserName['"]>(?P<TargetUserName>[^<]+)
  - <Data Name=['"]LogonType['"]>(?P<LogonType>\d+)
  - <Data Name=['"]User['"]>(?:[^<\\]*\\)?(?P<account>[^<]+)
  # Event Viewer and PowerShell have the user only in the message. These read English, and Sysmon's.
  - \n(?:New Logon|Account For Which Logon Failed):\s+Security ID:.*\s+Account Name:\t+(?P<account>[^\r\n]+)
  - \n(?:\tAccount Name|Logon Account):\t+(?P<account>[^\r\n]+)
  - '\nUser: (?:[^\\\n]*\\)?(?P<account>[^\r\n]+)'

kind-from: >-
  windows.{.EventID | .Event ID | .Id | .winlog.event_id | .event_id | .event_id.id |
  .Event.System.EventID | .Event.System.EventID.#text | 'event'}
own-id: .RecordId|.RecordNumber|.EventRecordID|.Index|.winlog.record_id|.Event.System.EventRecordID
# Event Viewer's CSV file has no record numbers, and many equal rows.
id-from: '{digest}/{.RecordId|.RecordNumber|.EventRecordID|.Index|.winlog.record_id|.Event.System.EventRecordID|place}'
time-from: &time >-
  {.TimeCreated | .Date and Time | .TimeGenerated | .@timestamp | .EventTime | .system_time |
  .Event.System.TimeCreated.#attributes.SystemTime}
needs-zone: CSV files and NXLog's records
# In a logon, the target is the user, and the subject is the computer or service that lets them in.
subject-from: >-
  {.TargetUserName if .LogonType as xml | .SubjectUserName as xml | .TargetUserName as xml | .account as xml | .User | .SourceUser |
  .AccountName | .winlog.user.name | .UserName | .UserId | .UserId.Value | .UserID}
blank: ['-', N/A]
formerly:
  time-from: *time
  subject-from: >-
    {.TargetUserName if .LogonType | .SubjectUserName | .TargetUserName | .account | .User | .SourceUser |
    .AccountName | .winlog.user.name | .UserName | .UserId | .UserId.Value | .UserID}
