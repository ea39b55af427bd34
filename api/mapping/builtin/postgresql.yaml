about: PostgreSQL's csvlog, jsonlog and stderr log, with pgaudit's classes
aliases: [csvlog, jsonlog, pgaudit, postgres]
recognise:
  - '"error_severity":|(?m)^.{0,50}\d{4}-\d\d-\d\d \d\d:\d\d:\d\d[.\d]* [A-Z+-].*\b(LOG|ERROR|FATAL|STATEMENT): '
  - &csvlog '^("?log_time"?,|"?\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.\d{3} [\w+-]+"?,)'
table: *csvlog
each: .events|. # Amazon CloudWatch Logs
# Versions before 14 write fewer columns.
columns: [log_time, user_name, database_name, process_id, connection_from, session_id, session_line_num,
  command_tag, session_start_time, virtual_transaction_id, transaction_id, error_severity, sql_state_code,
  message, detail, hint, internal_query, internal_query_pos, context, query, query_pos, location,
  application_name, backend_type, leader_pid, query_id]
# CloudNativePG puts the columns in .record.
inner: .record|.message|.log

continues: '^[\t ]'
# Two spaces end the prefix. (?: ?\S)* stops there, so a statement can't name another user or class.
pattern:
  - '(?s)^[^,]{0,50}?(?P<log_time>\d{4}-\d\d-\d\d \d\d:\d\d:\d\d(?:\.\d+)? (?:[A-Z]+|[+-]\d+))[ :\[|-].*?(?P<error_severity>\p{Lu}{3,}): +(?P<message>.*)'
  # log_line_prefix has user=%u, or %u@%d.
  - '^(?: ?\S)*?(?:[ :,]| ?\[)use?r=(?P<user_name>\[unknown\]|[^\s,\]]+).*?\p{Lu}: '
  - '^(?: ?\S)*?[ :]\[??(?P<user_name>\[unknown\]|[^\s:=,\[\]]+)@(?P<database_name>\[unknown\]|[^\s:@\]]+).*?\p{Lu}: '
  # log_connections and log_disconnections name the user, even if the prefix doesn't.
  - '^(?: ?\S)*?LOG:  (?:connection authorized:|disconnection: session time: \S+) user=(?P<user_name>\S+)'
  - '^(?:(?: ?\S)*  )?AUDIT: (?:SESSION|OBJECT),\d+,\d+,(?P<class>\w+),'

kind-from: "postgresql.{.class|.audit.class|.error_severity|'log'}"
id-from: '{digest}/{.session_line_num|.line_num|place}'
time-from: '{.log_time|inner:.timestamp|.timestamp if .error_severity|.ts if .msg|line:date|.timestamp|.ts}'
needs-zone: logs with an ambiguous log_timezone, such as CST or BST,
subject-from: '{.user_name if .line as quoted|.user_name|.user}'
blank: ['[unknown]']
formerly: {subject-from: '{.user_name|.user}', time-from: '{.log_time|.timestamp|.ts}'}
