about: Linux audit records, from audit.log or ausearch
aliases: [ausearch]
recognise: '(?m)^(node=\S+ )?type=\S+ msg=audit\('
inner: .message|.log # Filebeat's .log isn't the line
each: .

# ausearch writes these between events.
skip: '^(----$|time->)'
pattern:
  # The records of one event share time and serial.
  - '(?:node=(?P<node>\S+) )?type=(?P<type>\S+) (?:msg=)?audit\((?P<audit_time>[^)]+):(?P<serial>\d+)\)'
  - ' auid=(?P<auid>[^\s\x1d]+)'
  - ' uid=(?P<uid>[^\s\x1d]+)'
  - ' acct="?(?P<acct>[^\s"]+)'
  - ' exe="?(?P<exe>[^\s"]+)'
  - ' key="?(?P<key>[^\s"\x1d(]+)'
  - ' (?:res|success)=(?P<result>\w+)'
  # With log_format = ENRICHED, names follow the byte 1d.
  - '\x1d(?:.* )?AUID="(?P<AUID>[^"]+)'
  - '\x1d(?:.* )?UID="(?P<UID>[^"]+)'

kind-from: 'auditd.{.type}'
id-from: '{digest}/{place}'
own-id: .serial
time-from: .audit_time
needs-zone: the output of ausearch -i
# auid is the user who logged in, even after sudo. During a login, only acct names the user.
subject-from: '{.AUID|.auid|.acct as hex|.UID|.uid}'
blank: [unset, '4294967295', '-1', '?']
formerly: {subject-from: '{.AUID|.auid|.acct|.UID|.uid}', time-from: .audit_time}
