about: Falco's alerts
recognise: '(?s)"priority": ?"\w+",\s*"rule": ?"'
kind: falco.alert
id-from: '{digest}' # alerts have no ID, but their time has nanoseconds
own-id: .time
subject-from: .rule
time-from: .time
