about: Syslog in the forms of RFC 3164, RFC 5424 and rsyslog's files, such as auth.log
aliases: [rsyslog]
recognise:
  - '^(-- .* --\n)?(\d+ )?(<\d{1,3}>(1 |\d{4}-)|(<\d{1,3}>)?[A-Z][a-z]{2} [ \d]?\d \d\d:\d\d:\d\d)'
  - '^(-- .* --\n)?\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-][\d:]+) \S+ \S*: '
inner: .message|.log # Filebeat's .log isn't the line
each: .

# journalctl marks boots, and indents further lines of a message.
skip: '^-- .* --$'
continues: '^[ \t]'
pattern:
  # RFC 5424
  - '(?s)^(?:\d+ )?<(?P<priority>\d{1,3})>1 (?:-|(?P<time>\S+)) (?:-|(?P<host>\S+)) (?:-|(?P<program>\S+)) (?:-|(?P<pid>\S+)) (?:-|(?P<msgid>\S+)) (?:- |(?P<structured>(?:\[(?:\\.|[^\]])*\])+) ?)?(?P<message>.*)'
  # RFC 3164, or the same with a time of RFC 3339. The host, the program or both may be missing.
  - '(?s)^(?:(?:\d+ )?<(?P<priority>\d{1,3})>)?(?P<time>[A-Z][a-z]{2} +\d\d? (?:\d{4} )?\d\d:\d\d:\d\d(?:\.\d+)?|\d{4}-\d\d-\d\dT\S+):? +(?:(?P<host>\S*[^\s:]) +)?(?:(?:/\S*/)?(?P<program>[^\s:\[(]+)(?:\(\S*\))?(?:\[(?P<pid>\d+)\]:?|:) *)?(?P<message>.*)'
  # sudo and su name the user who ran them.
  - '(?P<user>[^\s:]+) : .*\bCOMMAND='
  - '(?:pam_unix\(su\S+ session opened for user \S+ by|\bsu for \S+ by|\(to \S+\)) (?P<user>[^\s(]+)'
  # sshd, PAM, logind and cron
  - '(?:Accepted \S+|Failed \S+|attempts exceeded) for (?:invalid user )?(?P<user>\S+) from '
  - '(?:session (?:opened for|closed for|\S+ of)|[Ii]nvalid|authenticating|Disconnected from) user (?P<user>[^\s(]*[^\s(.])'
  - 'authentication failures?;.*? r?user=(?P<user>\S+)'
  - 'Too many authentication failures for (?:invalid user )?(?P<user>\S+)'
  - '\((?P<user>\S+)\) CMD '

# Fluent Bit, Fluentd and Vector have their own names for the parts of a message that they have parsed.
kind-from: "syslog.{.program|.ident|.appname|'log'}"
host-from: .host
id-from: '{digest}/{place}'
# A line's own date comes before a shipper's, unless the shipper has parsed the line. RFC 5424 allows a message without a time.
time-from: >-
  {.time if .ident | .date if .ident | .timestamp if .appname | line:date | .time | .timestamp | .@timestamp | .date | ''}
needs-zone: traditional syslog files, such as auth.log,
subject-from: .user as quoted
formerly: {subject-from: .user, time-from: "{.time|.timestamp|.@timestamp|.date|''}"}
