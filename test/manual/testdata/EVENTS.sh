dev
run order-1041-placed
says 'sealed as entry'
save '"required"' order.schema.json
run 'catalog register'
fails 1 order-1042-placed
run order-1041-placed
run 'list --subject'
says order.placed
run 'list --kind'
says order/1041
run EXONODE_WORKSPACE
says 'only the workspace acme is selected'
says order.placed
