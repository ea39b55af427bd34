# What functions outside a module do to state. A module's own functions are analysed.
#
# Each entry of changes: packages, then functions by when they are a change. Versions in paths (/v5, .v2)
# are left out; "..." includes the packages below. Methods are "Type.Name"; * matches any characters.
#
#   file, database, process, outside   always a change
#   open       a change if the flags allow writing
#   temp       creates a temporary file or directory
#   write      a change if the destination is a file that another function opened
#   sql        a change unless the statement is known to read only
#   query      the same, for functions that mostly read: a finding says if the statement is unknown
#   request    a change unless the HTTP method is known to read only
#   command    a change unless the command is known to read only
#   signal     a change unless the signal is 0
#   redis      a change unless the command is known to read only
changes:
- packages: os
  file: >
    Chmod Chown Chtimes Create Lchown Link Mkdir MkdirAll Remove RemoveAll Rename Symlink Truncate WriteFile CopyFS
    File.Truncate File.Chmod File.Chown
    Root.Chmod Root.Chown Root.Chtimes Root.Create Root.Lchown Root.Link Root.Mkdir Root.MkdirAll Root.Remove
    Root.RemoveAll Root.Rename Root.Symlink Root.WriteFile
  open: OpenFile Root.OpenFile
  temp: CreateTemp MkdirTemp
  write: File.Write File.WriteString File.WriteAt File.ReadFrom
  process: StartProcess Process.Kill
  signal: Process.Signal
- packages: io/ioutil
  file: WriteFile
  temp: TempFile TempDir
- packages: io
  write: Copy CopyN CopyBuffer WriteString
- packages: fmt
  write: Fprint Fprintf Fprintln
- packages: os/exec
  command: Cmd.Run Cmd.Start Cmd.Output Cmd.CombinedOutput
- packages: syscall golang.org/x/sys/unix golang.org/x/sys/windows
  file: >
    Chmod Fchmod Fchmodat Chown Fchown Fchownat Lchown Fallocate Ftruncate Link Linkat Mkdir Mkdirat Mkfifo Mknod Mknodat
    Mount Unmount PivotRoot Rename Renameat Renameat2 Rmdir Symlink Symlinkat Truncate Unlink Unlinkat Utimes UtimesNano
    Setxattr Fsetxattr Lsetxattr Removexattr Sethostname MoveFile MoveFileEx DeleteFile CreateDirectory RemoveDirectory
  open: Open Openat
  process: Exec ForkExec StartProcess Reboot TerminateProcess CreateProcess
  signal: Kill Tgkill
- packages: net/http
  outside: Post PostForm Client.Post Client.PostForm
  request: Client.Do RoundTripper.RoundTrip Transport.RoundTrip
- packages: net/smtp
  outside: SendMail Client.Data
- packages: database/sql database/sql/driver github.com/jmoiron/sqlx
  sql: >
    *.Exec *.ExecContext *.MustExec *.MustExecContext *.NamedExec *.NamedExecContext Exec ExecContext MustExec
    MustExecContext NamedExec NamedExecContext
  query: >
    *.Query *.QueryContext *.QueryRow *.QueryRowContext *.Queryx *.QueryxContext *.QueryRowx *.QueryRowxContext
- packages: github.com/jmoiron/sqlx
  query: >
    *.Get *.GetContext *.Select *.SelectContext *.NamedQuery *.NamedQueryContext Get GetContext Select SelectContext NamedQuery
    NamedQueryContext
  database: LoadFile LoadFileContext
- packages: github.com/georgysavva/scany/pgxscan github.com/georgysavva/scany/sqlscan
  query: Get Select API.Get API.Select
- packages: github.com/golang-migrate/migrate
  database: Migrate.Up Migrate.Down Migrate.Steps Migrate.Migrate Migrate.Drop Migrate.Force Migrate.Run
- packages: github.com/pressly/goose
  database: Up* Down* Redo* Reset* Run* Provider.Up* Provider.Down* Provider.ApplyVersion
- packages: github.com/rubenv/sql-migrate
  database: Exec* MigrationSet.Exec*
- packages: github.com/go-gormigrate/gormigrate gopkg.in/gormigrate
  database: Gormigrate.Migrate* Gormigrate.Rollback*
- packages: zombiezen.com/go/sqlite/sqlitex crawshaw.io/sqlite/sqlitex
  sql: Exec ExecTransient Execute ExecuteTransient ExecScript ExecuteScript
  database: ExecuteScriptFS
- packages: github.com/jackc/pgx github.com/jackc/pgx/pgxpool github.com/jackc/pgxpool
  sql: "*.Exec *.ExecEx"
  query: "*.Query *.QueryEx *.QueryRow *.QueryRowEx *.QueryFunc"
  database: "*.CopyFrom *.SendBatch"
- packages: github.com/jackc/pgconn github.com/jackc/pgx/pgconn
  sql: PgConn.Exec PgConn.ExecParams PgConn.ExecPrepared
  database: PgConn.CopyFrom PgConn.ExecBatch
- packages: gorm.io/gorm github.com/jinzhu/gorm
  sql: DB.Exec *Interface.Exec
  query: DB.Raw *Interface.Raw
  database: >
    *Interface.Create* *Interface.Update* *Interface.Delete DB.DropColumn DB.ModifyColumn DB.Add*Index DB.RemoveIndex
    DB.AddForeignKey DB.RemoveForeignKey
    DB.Create DB.CreateInBatches DB.Save DB.Update DB.Updates DB.UpdateColumn DB.UpdateColumns DB.Delete DB.FirstOrCreate
    DB.AutoMigrate DB.CreateTable DB.DropTable DB.DropTableIfExists Association.Append Association.Replace
    Association.Delete Association.Clear Migrator.Create* Migrator.Drop* Migrator.Alter* Migrator.Add* Migrator.Rename*
    Migrator.AutoMigrate
- packages: github.com/uptrace/bun github.com/go-pg/pg github.com/go-pg/pg/orm
  sql: DB.Exec DB.ExecContext DB.ExecOne Tx.Exec Tx.ExecContext Tx.ExecOne Conn.ExecContext RawQuery.Exec
  query: DB.Query* Tx.Query* Conn.Query* RawQuery.Scan
  database: >
    InsertQuery.Scan UpdateQuery.Scan DeleteQuery.Scan MergeQuery.Scan
    InsertQuery.Exec UpdateQuery.Exec DeleteQuery.Exec MergeQuery.Exec TruncateTableQuery.Exec CreateTableQuery.Exec
    DropTableQuery.Exec CreateIndexQuery.Exec DropIndexQuery.Exec AddColumnQuery.Exec DropColumnQuery.Exec Query.Insert
    Query.Update Query.UpdateNotZero Query.Delete Query.ForceDelete Query.SelectOrInsert Query.CreateTable Query.DropTable
- packages: entgo.io/ent/dialect/sql/sqlgraph
  database: CreateNode CreateNodes BatchCreate UpdateNode UpdateNodes DeleteNodes
- packages: xorm.io/xorm github.com/go-xorm/xorm
  sql: "*.Exec"
  database: "*.Insert *.InsertOne *.InsertMulti *.Update *.Delete *.Sync *.Sync2 *.CreateTables *.DropTables *.CreateTable"
- packages: github.com/Masterminds/squirrel
  database: >
    InsertBuilder.Exec* UpdateBuilder.Exec* DeleteBuilder.Exec* ReplaceBuilder.Exec* InsertBuilder.Query* UpdateBuilder.Query*
    DeleteBuilder.Query* InsertBuilder.Scan* UpdateBuilder.Scan* DeleteBuilder.Scan*
- packages: github.com/letsencrypt/borp github.com/go-gorp/gorp gopkg.in/gorp
  sql: "*.Exec *.ExecContext"
  database: "*.Insert *.Update *.Delete"
- packages: go.mongodb.org/mongo-driver/mongo
  database: >
    Collection.Insert* Collection.Update* Collection.Replace* Collection.Delete* Collection.FindOneAnd* Collection.BulkWrite
    Collection.Drop Database.Drop Database.CreateCollection IndexView.Create* IndexView.Drop* Client.BulkWrite
- packages: github.com/gocql/gocql github.com/apache/cassandra-gocql-driver
  sql: Query.Exec Query.ExecContext
  database: Session.ExecuteBatch Session.ExecuteBatchCAS Query.MapScanCAS Query.ScanCAS
- packages: github.com/ClickHouse/clickhouse-go github.com/ClickHouse/clickhouse-go/lib/driver
  sql: Conn.Exec
  database: Conn.AsyncInsert Batch.Send
- packages: go.etcd.io/bbolt github.com/boltdb/bolt
  database: >
    Bucket.Put Bucket.Delete Bucket.CreateBucket Bucket.CreateBucketIfNotExists Bucket.DeleteBucket Bucket.MoveBucket
    Bucket.SetSequence Bucket.NextSequence Tx.CreateBucket Tx.CreateBucketIfNotExists Tx.DeleteBucket Tx.MoveBucket
    Cursor.Delete Compact
- packages: github.com/dgraph-io/badger
  database: >
    Txn.Set Txn.SetEntry Txn.Delete Txn.SetWithTTL WriteBatch.Flush DB.DropAll
    DB.DropPrefix DB.Load
- packages: github.com/cockroachdb/pebble
  database: >
    DB.Set DB.Delete DB.DeleteSized DB.SingleDelete DB.DeleteRange DB.Merge DB.RangeKey* DB.Apply DB.Ingest* DB.Excise
    Batch.Commit
- packages: github.com/syndtr/goleveldb/leveldb
  database: DB.Put DB.Delete DB.Write Transaction.Put Transaction.Delete Transaction.Write
- packages: github.com/redis/go-redis github.com/go-redis/redis
  redis: "*.Do *.Process"
  database: >
    *.Append *.BitOp* *.BLMove *.BLPop *.BRPop* *.BZPop* *.Copy *.Decr* *.Del *.Eval *.EvalSha *.Expire* *.FlushAll*
    *.FlushDB* *.GeoAdd *.GetDel *.GetEx *.GetSet *.HDel *.HExpire* *.HIncr* *.HMSet *.HSet* *.Incr* *.JSONDel *.JSONSet*
    *.LInsert *.LMove *.LPop* *.LPush* *.LRem *.LSet *.LTrim *.Migrate *.Move *.MSet* *.Persist *.PExpire* *.PFAdd *.PFMerge
    *.Publish *.Rename* *.Restore* *.RPop* *.RPush* *.SAdd *.SDiffStore *.Set *.SetArgs *.SetBit *.SetEx *.SetNX *.SetRange
    *.SetXX *.SInterStore *.SMove *.SPop* *.SPublish *.SRem *.SUnionStore *.Unlink *.XAck *.XAdd *.XClaim *.XDel *.XGroup*
    *.XTrim* *.ZAdd* *.ZIncr* *.ZInterStore *.ZPop* *.ZRem* *.ZUnionStore
- packages: github.com/gomodule/redigo/redis
  redis: Conn.Do Conn.Send
- packages: github.com/redis/rueidis github.com/valkey-io/valkey-go
  database: Client.Do Client.DoMulti
- packages: github.com/bradfitz/gomemcache/memcache
  database: Client.Add Client.Append Client.CompareAndSwap Client.Decrement Client.Delete* Client.Flush* Client.Increment Client.Replace Client.Set Client.Touch
- packages: go.etcd.io/etcd/client github.com/coreos/etcd/clientv3 go.etcd.io/etcd/clientv3
  database: "*.Put *.Delete Txn.Commit *.Grant *.Revoke"
- packages: github.com/hashicorp/consul/api
  database: KV.Put KV.Delete* KV.CAS KV.Acquire KV.Release Txn.Txn Agent.Service*egister* Catalog.*egister
- packages: github.com/hashicorp/vault/api
  outside: Logical.Write* Logical.Delete* KVv1.Put KVv1.Delete KVv2.Put KVv2.Patch KVv2.Delete* KVv2.Destroy Sys.Mount Sys.Unmount Sys.Put* Sys.Delete*
- packages: github.com/influxdata/influxdb-client-go/api github.com/influxdata/influxdb-client-go
  database: WriteAPI.Write* WriteAPIBlocking.Write*
- packages: github.com/neo4j/neo4j-go-driver/neo4j
  database: "*.ExecuteWrite *.WriteTransaction"
- packages: github.com/blevesearch/bleve
  database: Index.Index Index.Delete Index.Batch
- packages: github.com/spf13/afero github.com/go-git/go-billy gopkg.in/src-d/go-billy
  file: >
    WriteFile WriteReader Afero.WriteFile Afero.WriteReader *.Create *.Mkdir *.MkdirAll *.Remove *.RemoveAll *.Rename
    *.Chmod *.Chown *.Chtimes *.Symlink
  open: "*.OpenFile"
- packages: github.com/google/renameio
  file: WriteFile PendingFile.CloseAtomicallyReplace Symlink
- packages: github.com/natefinch/atomic github.com/moby/sys/atomicwriter
  file: WriteFile ReplaceFile
- packages: github.com/otiai10/copy
  file: Copy
- packages: github.com/go-git/go-git gopkg.in/src-d/go-git
  file: PlainInit PlainClone* Worktree.Commit Worktree.Checkout Worktree.Pull* Worktree.Reset Repository.Create* Repository.Delete*
  outside: Repository.Push* Remote.Push*
- packages: github.com/segmentio/kafka-go
  outside: Writer.WriteMessages Conn.Write* Client.Produce Client.CreateTopics Client.DeleteTopics Conn.CreateTopics Conn.DeleteTopics
- packages: github.com/IBM/sarama github.com/Shopify/sarama
  outside: SyncProducer.SendMessage* ClusterAdmin.Create* ClusterAdmin.Delete* ClusterAdmin.Alter*
- packages: github.com/confluentinc/confluent-kafka-go/kafka
  outside: Producer.Produce* AdminClient.Create* AdminClient.Delete* AdminClient.Alter*
- packages: github.com/twmb/franz-go/pkg/kgo
  outside: Client.Produce Client.ProduceSync Client.TryProduce
- packages: github.com/nats-io/nats.go github.com/nats-io/nats.go/jetstream
  outside: "*.Publish* *.Request* *.AddStream *.CreateStream *.UpdateStream *.DeleteStream *.CreateOrUpdate* *.PurgeStream KeyValue.Create KeyValue.Put* KeyValue.Update KeyValue.Delete KeyValue.Purge ObjectStore.Put* ObjectStore.Delete"
- packages: github.com/rabbitmq/amqp091-go github.com/streadway/amqp
  outside: Channel.Publish* Channel.QueueDeclare Channel.QueueDelete Channel.QueuePurge Channel.ExchangeDeclare Channel.ExchangeDelete
- packages: github.com/eclipse/paho.mqtt.golang github.com/eclipse/paho.golang/paho
  outside: Client.Publish*
- packages: github.com/aws/aws-sdk-go-v2/service/... github.com/aws/aws-sdk-go/service/...
  outside: >
    *.Abort* *.Add* *.Allocate* *.Associate* *.Attach* *.Authorize* *.BatchDelete* *.BatchExecute* *.BatchWrite* *.Cancel*
    *.Change* *.Complete* *.Copy* *.Create* *.Delete* *.Deregister* *.Detach* *.Disable* *.Disassociate* *.Enable*
    *.Execute* *.Import* *.Invoke* *.Modify* *.Move* *.Publish* *.Purge* *.Put* *.Reboot* *.Register* *.Release* *.Remove*
    *.Replace* *.Reset* *.Restore* *.Resume* *.Revoke* *.Rotate* *.Run* *.Schedule* *.Send* *.Set* *.Start* *.Stop* *.Suspend*
    *.Tag* *.Terminate* *.TransactWrite* *.Untag* *.Update* *.Upload* *.Write*
- packages: github.com/aws/aws-sdk-go-v2/feature/s3/manager github.com/aws/aws-sdk-go/service/s3/s3manager
  outside: Uploader.Upload* BatchDelete.Delete
- packages: github.com/minio/minio-go
  outside: Client.*Put* Client.Remove* Client.Copy* Client.Compose* Client.MakeBucket Client.SetBucket* Client.SetObject* Client.Enable*
- packages: cloud.google.com/go/storage
  outside: ObjectHandle.NewWriter ObjectHandle.Delete ObjectHandle.Update BucketHandle.Create BucketHandle.Delete BucketHandle.Update Copier.Run Composer.Run ACLHandle.Set ACLHandle.Delete
- packages: cloud.google.com/go/pubsub
  outside: Topic.Publish Publisher.Publish Client.Create* Topic.Delete Subscription.Delete
- packages: cloud.google.com/go/firestore cloud.google.com/go/datastore cloud.google.com/go/spanner cloud.google.com/go/bigquery cloud.google.com/go/bigtable
  database: >
    DocumentRef.Create DocumentRef.Set DocumentRef.Update DocumentRef.Delete CollectionRef.Add Transaction.Create
    Transaction.Set Transaction.Update Transaction.Delete Transaction.Put* WriteBatch.Commit BulkWriter.* Client.Put*
    Client.Delete* Client.Mutate Client.Apply ReadWriteTransaction.Update ReadWriteTransaction.BufferWrite Inserter.Put
    Table.Apply Table.ApplyBulk Table.Create Table.Delete
- packages: github.com/Azure/azure-sdk-for-go/sdk/...
  outside: "*.BeginCreate* *.BeginDelete* *.BeginUpdate* *.Create* *.Delete* *.Update* *.Upload* *.Set* *.Send* *.Upsert* *.Replace* *.Patch*"
- packages: k8s.io/client-go/... sigs.k8s.io/controller-runtime/pkg/client
  outside: "*.Create *.Update *.UpdateStatus *.Patch *.Apply *.ApplyStatus *.Delete *.DeleteCollection *.DeleteAllOf *.Evict*"
- packages: github.com/docker/docker/client github.com/moby/moby/client
  outside: >
    *.BuildCancel *.*Create *.*Start *.*Stop *.*Kill *.*Remove *.*Restart *.*Pause *.*Unpause *.*Update *.*Rename *.*Prune
    *.*Pull *.*Push *.*Load *.*Import *.*Tag *.*Connect *.*Disconnect *.CopyToContainer
- packages: github.com/go-resty/resty resty.dev
  outside: Request.Post Request.Put Request.Patch Request.Delete
- packages: github.com/google/go-github/github code.gitea.io/sdk/gitea gitlab.com/gitlab-org/api/client-go github.com/xanzy/go-gitlab
  outside: "*Service.Create* *Service.Edit* *Service.Update* *Service.Delete* *Service.Add* *Service.Remove* *Service.Merge* *Service.Accept* Client.Create* Client.Edit* Client.Delete* Client.Merge*"
- packages: github.com/slack-go/slack
  outside: Client.PostMessage* Client.PostEphemeral* Client.SendMessage* Client.UpdateMessage* Client.DeleteMessage* Client.Upload* Client.Create* PostWebhook*
- packages: github.com/sendgrid/sendgrid-go
  outside: Client.Send Client.SendWithContext
- packages: gopkg.in/gomail github.com/wneessen/go-mail github.com/go-mail/mail
  outside: Dialer.DialAndSend Client.DialAndSend* Client.Send Send
- packages: github.com/stripe/stripe-go/... github.com/stripe/stripe-go
  outside: New Update Del Delete Cancel Capture Confirm Client.New Client.Update Client.Del Client.Cancel Client.Capture Client.Confirm
- packages: github.com/tetratelabs/wazero/api
  process: Function.Call Function.CallWithStack
- packages: golang.org/x/crypto/ssh
  process: Session.Run Session.Start Session.Output Session.CombinedOutput Session.Shell
- packages: github.com/pkg/sftp
  outside: Client.Create Client.Mkdir* Client.Remove* Client.Rename Client.PosixRename Client.Chmod Client.Truncate Client.Symlink
  open: Client.OpenFile

# What records changes: calls that add an entry, that obtain permission first, and that do so around the
# function passed to them.
records: >
  github.com/exonode/exonode/client.Client.Append* github.com/exonode/exonode/client.Client.Report
  github.com/exonode/exonode/client.Client.Pump github.com/exonode/exonode/client.Client.DeclareEmergency
  github.com/exonode/exonode/client.Durable.Enqueue github.com/exonode/exonode/bridge/sqlbox.Add
permits: github.com/exonode/exonode/client.Client.Authorize github.com/exonode/exonode/client.Client.AwaitPermit
surrounds: github.com/exonode/exonode/client.Client.Do

# Packages whose files are logs or profiles, not state.
logs: >
  log log/slog runtime/pprof runtime/trace go.uber.org/zap go.uber.org/zap/zapcore github.com/rs/zerolog
  github.com/sirupsen/logrus github.com/hashicorp/go-hclog github.com/go-kit/log k8s.io/klog github.com/charmbracelet/log

# Standard packages that call any exported method of a value. All others that aren't standard may do so, too.
reflects: reflect net/rpc text/template html/template

# Packages that only hold values, and give them back.
containers: context sync sync/atomic container/list container/ring

# Functions whose result stands for the statement that they receive.
passes: Prepare Preparex PrepareContext PreparexContext PrepareNamed* Rebind In Named BindNamed NewRaw Query TrimSpace TrimSuffix TrimRight

# Types that only a database returns, by the names of their packages.
results: sql.Result sql.Row sql.Rows sqlx.Row sqlx.Rows pgx.Row pgx.Rows pgconn.CommandTag

# Functions that keep their function arguments, and call them later. All others call them at once.
later: >
  net/http.* net/http.ServeMux.* time.AfterFunc context.AfterFunc runtime.SetFinalizer runtime.AddCleanup expvar.Publish
  flag.Func flag.BoolFunc flag.FlagSet.* iter.Pull iter.Pull2

# Beginnings of names of functions that do so in other packages.
registers: Add After Command Handle Hook Mount Notify On Register Schedule Subscribe Use Watch

# Functions that return only when the program ends. Reaching them is a success.
serves: >
  net/http.ListenAndServe* net/http.Serve net/http.ServeTLS net/http.Server.ListenAndServe* net/http.Server.Serve*
  google.golang.org/grpc.Server.Serve github.com/gin-gonic/gin.Engine.Run* github.com/labstack/echo.Echo.Start*
  github.com/gofiber/fiber.App.Listen*

# Functions that don't return.
exits: >
  os.Exit syscall.Exit runtime.Goexit log.Fatal* log.Panic* log.Logger.Fatal* log.Logger.Panic* testing.*.Fatal*
  github.com/sirupsen/logrus.*Fatal* github.com/sirupsen/logrus.*Panic* github.com/sirupsen/logrus.Exit
  go.uber.org/zap.*.Fatal* go.uber.org/zap.*.Panic* k8s.io/klog.Fatal* k8s.io/klog.Exit* github.com/golang/glog.Fatal*
  github.com/golang/glog.Exit* github.com/spf13/cobra.CheckErr

# Commands that only read or record themselves, with their first argument if others write.
reads: >
  arch basename cat date df dirname du file getent grep head hostname id ls lsb_release lscpu lsof nproc pgrep ps pwd
  readlink stat tail test tput tty uname uptime wc whereis which whoami
  git:blame git:cat-file git:describe git:diff git:log git:ls-files git:ls-remote git:ls-tree git:merge-base
  git:rev-list git:rev-parse git:show git:show-ref git:status git:version git:--version
  go:env go:list go:version docker:inspect docker:ps docker:version docker:info kubectl:get kubectl:describe
  systemctl:status systemctl:is-active exonode:exec exonode:submit xdg-open open rundll32

# Options with which one of those commands writes.
writingoptions: date:-s date:--set git:--output go:-w go:-u

# Redis commands that only read.
redisreads: >
  BITCOUNT DBSIZE ECHO EXISTS GET GETBIT GETRANGE HEXISTS HGET HGETALL HKEYS HLEN HMGET HVALS INFO KEYS LINDEX LLEN LRANGE
  MGET PING PTTL SCAN SCARD SISMEMBER SMEMBERS STRLEN TIME TTL TYPE XRANGE XREAD ZCARD ZCOUNT ZRANGE ZRANGEBYSCORE ZRANK
  ZSCORE AUTH SELECT MULTI UNWATCH WATCH
