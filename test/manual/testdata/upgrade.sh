. "$ROOT/test/manual/testdata/fixtures.sh"
# Both builds are the same here. TestRollingUpgrade in test/e2e mixes two.
production
refund before
run 'exonode backup'
at host1 run 'hold-rules: true'
pick 'systemctl restart'
restart=$text
for host in host1 host2 host3; do
	at $host eval "$restart"
	eventually run 'exonode status --ignore running_out'
done
at host1 run 'sed -i'
if grep -q hold-rules /etc/netns/host1/exonode/config.yaml; then die "the setting remains"; fi
eventually run 'exonode status --ignore running_out'
has before
