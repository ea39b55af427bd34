save 'import json' shop.py
fails 1 'chaos test -- python3'
says 'has the data and the logs'

save 'order-{order}' line
sed -i -e '/event_id = /{r line' -e 'd}' shop.py
run 'chaos test -- python3'
says 'answers lost +[1-9]'

run 'seq -f'
run 'ids.txt -- python3'
says 'started the program again'

run report.json
python3 -c 'import json; r = json.load(open("report.json")); assert (r["result"], r["events"]["stored"]) == ("passed", 20), r'
