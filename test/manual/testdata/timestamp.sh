. "$ROOT/test/manual/testdata/fixtures.sh"
production

# The authority is OpenSSL's own, behind a minimal web server. Like public ones, it has an intermediate certificate.
key=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes)
openssl req -x509 "${key[@]}" -subj /CN=root -keyout tsa-root.key -out tsa-root.crt
openssl req -x509 "${key[@]}" -subj /CN=issuer -CA tsa-root.crt -CAkey tsa-root.key -keyout tsa-issuer.key -out tsa-issuer.crt
openssl req -x509 "${key[@]}" -subj /CN=stamps -CA tsa-issuer.crt -CAkey tsa-issuer.key -keyout tsa.key -out tsa.crt \
	-addext basicConstraints=CA:FALSE -addext extendedKeyUsage=critical,timeStamping
printf '%s\n' '[tsa]' default_tsa=tsa serial=tsa.serial signer_cert=tsa.crt signer_key=tsa.key signer_digest=sha256 \
	certs=tsa-issuer.crt default_policy=1.2.3.4 digests=sha256 >tsa.cnf
cat >tsa.py <<'END'
import http.server
import subprocess


class Authority(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        query = self.rfile.read(int(self.headers["Content-Length"]))
        reply = subprocess.check_output("openssl ts -reply -config tsa.cnf -queryfile /dev/stdin".split(), input=query)
        self.send_response(200)
        self.end_headers()
        self.wfile.write(reply)


server = http.server.HTTPServer(("127.0.0.1", 3161), Authority)
print("listening", flush=True)
server.serve_forever()
END
spawn authority 'python3 tsa.py'
await authority listening
replace https://tsa.example.com http://127.0.0.1:3161

early=$(refund early)
final
run 'ts -query'
stop authority TERM
late=$(refund late)
final
replace entry=42 "entry=$early"
run GetInclusionProof
rm tsa-chain.crt # the third party doesn't get it
run 'receipt verify'
says note-early
says '^Time stamp: '

# A later entry fails with its own checkpoint, and with the stamped one.
exonode receipt "$late" --out - >late.tlog-proof
cp late.tlog-proof stamped.tlog-proof
fails 1 'receipt verify'
says 'imprint mismatch'
sed '/^$/q' late.tlog-proof | cat - checkpoint.txt >stamped.tlog-proof
fails 1 'receipt verify'

# It also fails if the stamped checkpoint follows a whole receipt, in which sed sees no empty line.
sed 's/$/\r/' late.tlog-proof | cat - <(echo) checkpoint.txt >stamped.tlog-proof
fails 1 'receipt verify'
