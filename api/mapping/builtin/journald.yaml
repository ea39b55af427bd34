about: systemd's journal, from journalctl -o json, Filebeat, Fluent Bit or Vector
aliases: [journal, journalctl]
recognise: '"(__CURSOR|__REALTIME_TIMESTAMP|_BOOT_ID)" ?:|"journald": ?\{'
format: json
each: .
inner: .MESSAGE|.message
pattern:
  # sudo and su name the user who ran them.
  - '(?P<user>[^\s:]+) : .*\bCOMMAND='
  - '(?:pam_unix\(su\S+ session opened for user \S+ by|\bsu for \S+ by|\(to \S+\)) (?P<user>[^\s(]+)'
  # sshd, PAM, logind and cron
  - '(?:Accepted \S+|Failed \S+|attempts exceeded) for (?:invalid user )?(?P<user>\S+) from '
  - '(?:session (?:opened for|closed for|\S+ of)|[Ii]nvalid|authenticating|Disconnected from) user (?P<user>[^\s(]*[^\s(.])'
  - 'authentication failures?;.*? r?user=(?P<user>\S+)'
  - 'Too many authentication failures for (?:invalid user )?(?P<user>\S+)'
  - '\((?P<user>\S+)\) CMD '

kind-from: "journald.{.SYSLOG_IDENTIFIER|._COMM|.syslog.identifier|'log'}"
own-id: .__CURSOR
# journalctl writes a record's fields in a different order each time, and newer versions add two.
id-from: '{.__CURSOR|digest}'
varies: [.__SEQNUM, .__SEQNUM_ID]
time-from: &time '{._SOURCE_REALTIME_TIMESTAMP|.__REALTIME_TIMESTAMP|.timestamp|.@timestamp|.date}'
# The journal has only numbers for users. The login's number stays the same after sudo.
subject-from: '{.user as quoted|._AUDIT_LOGINUID|._UID|.journald.audit.login_uid|.journald.uid}'
blank: ['4294967295']
formerly:
  subject-from: '{.user|._AUDIT_LOGINUID|._UID|.journald.audit.login_uid|.journald.uid}'
  time-from: *time
