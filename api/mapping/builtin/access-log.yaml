about: Web servers' access logs in the common and combined formats, and the JSON of Caddy, Traefik and nginx
aliases: [apache, caddy, nginx, traefik]
recognise:
  - '^(\S+ ){3,4}\[\d\d/[A-Z][a-z]{2}/\d{4}:\d\d:\d\d:\d\d [+-]\d{4}\] "'
  - '"logger":"http\.log\.access|"DownstreamStatus":|"(body_bytes_sent|remote_user)":'
inner: .message|.log|.request # Filebeat's .log isn't the line
each: .

# The virtual host, the referrer and the agent are optional. Further fields stay in the line.
pattern:
  - '^(?:(?P<vhost>\S*[^\s,]) )??(?P<client>[^\s,]+)(?:, \S+)* \S+ (?:-|""|(?P<user>[^\s\[-][^\[]*?)) \[(?P<time_local>\d\d/\w{3}/\d{4}:[^\]]+)\] +"(?P<request>.*?)" (?P<status>\d{3}|-) (?:-|(?P<bytes>\d+))(?: "(?:-|(?P<referrer>(?:\\.|[^"])*))" "(?:-|(?P<agent>(?:\\.|[^"])*))")?'
  # Anyone can send a request, so only these methods in a line get a kind of their own.
  - '^(?:[^"]*(?:"" [^"]*)?\] +")?(?P<method>GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS|CONNECT|TRACE) (?P<path>\S+)'

kind-from: "http.{.method|.request.method|.RequestMethod|.request_method|'request'}"
id-from: '{digest}/{place}'
# A record's own time comes before a shipper's. A date in .request is the client's text.
time-from: >-
  {.time_local | .time_iso8601 | .ts | .StartUTC | inner:.time | inner:.timestamp | inner:.@timestamp |
  .time if .request | .timestamp if .request | .@timestamp if .request | .date if .request |
  line:[date] | .time | .timestamp | .@timestamp | .date}
# Without a user, the subject is the client's address.
subject-from: >-
  {.user as quoted | .user_id | .ClientUsername | .remote_user as quoted |
  .client | .request.client_ip | .request.remote_ip | .ClientHost | .remote_addr | .remote_ip | .remote}
blank: ['-']
formerly:
  time-from: '{.time_local|.time_iso8601|.ts|.StartUTC|.time|.timestamp|.@timestamp|.date}'
  subject-from: >-
    {.user | .user_id | .ClientUsername | .remote_user |
    .client | .request.client_ip | .request.remote_ip | .ClientHost | .remote_addr | .remote_ip | .remote}
