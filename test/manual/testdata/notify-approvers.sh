demo_policy
cat >chat.py <<'PY'
import http.server

class Chat(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        print(self.rfile.read(int(self.headers["Content-Length"])).decode(), flush=True)
        self.send_response(200)
        self.end_headers()

server = http.server.HTTPServer(("127.0.0.1", 8080), Chat)
print("listening", flush=True)
server.serve_forever()
PY
spawn chat 'python3 chat.py'
await chat listening
replace 'https://chat.googleapis.com/v1/spaces/…' http://127.0.0.1:8080/
start dev 'exonode dev'
await dev Ctrl-C

fails 6 'exonode submit'
request=$(found 'request \K\d+' | head -1)
await chat "app.deploy.*https://exonode.example.com/.*$request"

mkdir bin
# shellcheck disable=SC2016 # the script expands it
printf '#!/bin/sh\necho "desktop: $1"\n' >bin/notify-send
chmod +x bin/notify-send
PATH=$PWD/bin:$PATH start watch 'request watch'
await watch 'desktop: .*app.deploy'

replace ' 36' " $request"
run 'request approve'
await chat 'approved'
