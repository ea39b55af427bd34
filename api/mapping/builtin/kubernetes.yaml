about: the audit log of Kubernetes' API server
recognise: '"apiVersion": ?"audit\.k8s\.io/'
each: .items
kind: kubernetes.audit
# Callers can choose their auditID. As the event's ID, it would let them keep requests out of the chain.
id-from: '{digest}'
own-id: .auditID
subject-from: '{.objectRef.resource}/{.objectRef.namespace}/{.objectRef.name}'
time-from: '{.stageTimestamp|.requestReceivedTimestamp}'
