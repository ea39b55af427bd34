# Guides: audit/QUESTIONNAIRE.md
dev --nodes 1
exonode submit --kind refund.issue --data '{"amount": 1}'
exonode trust export --out trust.txt
run age-keygen
run 'backup --out -'
run 'backup verify -'
stop dev
