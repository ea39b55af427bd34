# The plain HTTP routes of a node, which serves this file at /openapi.yaml and /openapi.json.
# TestOpenAPI compares it with the code, and `.ci/nightly openapi` with a running node.
#
# openapi-generator's Java clients fail on a choice between types, except with null. So requests and successful responses
# express such a choice with `if` or `patternProperties`, which generators ignore. `.ci/nightly java` checks the result.
openapi: 3.1.0
info:
  title: Exonode
  version: "0.6.0-dev"
  summary: A replicated, tamper-evident audit ledger.
  description: |
    These are the plain HTTP routes of a node. Every node serves all of them, and forwards writes to the leader.
    Approvals, grants and other governance calls are RPCs, which `api/exonode/v1/exonode.proto` describes.

    - Errors have a `code` for programs, and a `message` and `hint` for people.
    - After a 429 or 5XX, or without an answer, repeat the request unchanged at any node.
    - Newer nodes can add members to responses.
    - Routes that read entries or policies refuse unknown query parameters. They also refuse an empty filter or workspace. Other empty parameters count as absent.
    - A route for GET also answers HEAD. Other methods get 405 with the header `Allow`.
    - Limits on texts count bytes of UTF-8, so they can be stricter than `maxLength`.
servers:
  - {url: /, description: The node that served this file.}
security:
  - token: []
  - {} # a cluster without principals, or a certificate: naming that scheme here makes openapi-generator log an error per route
tags:
  - {name: events, description: Submit events.}
  - {name: permits, description: "Ask before a call runs, and report its outcome."}
  - {name: entries, description: Read the chain.}
  - {name: erasures, description: Erase the payloads of a selection.}
  - {name: policy, description: Explain and try policies.}
  - {name: retention, description: Say what expires or would be deleted.}
  - {name: transparency, description: Checkpoints and tiles for monitors and witnesses.}
  - {name: monitoring, description: "Health, status and metrics."}
  - {name: maintenance, description: Inspect and adjust running nodes.}
  - {name: lab, description: "The chaos lab of `exonode dev`. Other nodes answer 404."}
  - {name: description, description: This file.}

paths:
  /v1/events:
    post:
      operationId: submitEvents
      tags: [events]
      summary: Submit an event, or a batch of them
      description: |
        Requires the role submitter. Workspace, source and ID identify an event permanently, so a repeated request is safe.

        The body has CloudEvents, or the plain events that `exonode submit` reads. Plain events may also be JSON lines,
        with the type `application/x-ndjson`. An array or several lines are a batch.

        The route also accepts the binary mode of CloudEvents. The body is then the data, with its own content type,
        and the attributes are headers: `ce-specversion`, `ce-type`, `ce-source`, `ce-id` and so on.
      parameters:
        - {$ref: '#/components/parameters/DefaultWorkspace'}
        - {$ref: '#/components/parameters/WorkspaceHeader'}
        - {$ref: '#/components/parameters/Mapping'}
        - name: Exonode-Partial
          in: header
          description: With `true`, a node refuses only the events above their workspace's rate, and not the whole batch.
          schema: {type: string}
        - name: Prefer
          in: header
          description: >-
            With `respond-async`, an event that needs approval gets 202 instead of 409. With `return=minimal`, the
            results of a batch leave out verdicts whose decision is `permit`.
          schema: {type: string}
          example: respond-async
      requestBody:
        required: true
        description: Up to 8 MiB. It may be compressed with gzip.
        content:
          application/cloudevents+json:
            schema: {$ref: '#/components/schemas/CloudEvent'}
            example:
              specversion: "1.0"
              type: agent.spawn
              source: /agents/a1
              id: spawn-1
              effect: risk=0.3,privacy=0.1
              data: {agent_id: a1, pid: 4711, parent_pid: 1, program: agent}
          application/cloudevents-batch+json:
            schema: {type: array, maxItems: 4096, items: {$ref: '#/components/schemas/CloudEvent'}}
            example:
              - {specversion: "1.0", type: order.placed, source: /shop, id: 4711-placed, subject: order/4711, data: {total: 120}}
              - {specversion: "1.0", type: order.paid, source: /shop, id: 4711-paid, subject: order/4711, data: {total: 120}}
          application/json:
            schema:
              oneOf:
                - {$ref: '#/components/schemas/PlainEvent'}
                - {type: array, maxItems: 4096, items: {$ref: '#/components/schemas/PlainEvent'}}
            example: {kind: order.placed, id: 4712-placed, subject: order/4712, data: {total: 59}}
      responses:
        "200":
          description: The event is a duplicate, or no event of the batch failed.
          headers:
            Location: {$ref: '#/components/headers/Location'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Submitted'}
        "201":
          description: The event is in the chain.
          headers:
            Location: {$ref: '#/components/headers/Location'}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Ack'}
              example:
                sequence: 12
                hash: 0a918933ed2d8737eaa3dd86a52f76ae560ea6ade1447fd8cf391046dc864985
                time: "2026-01-02T03:04:05.000000006Z"
          links:
            entry: {operationId: getEntry, parameters: {sequence: "$response.body#/sequence"}}
            receipt: {operationId: getReceipt, parameters: {sequence: "$response.body#/sequence"}}
        "202":
          description: The event needs approval, and isn't in the chain. Only with `Prefer`.
          headers:
            Location: {$ref: '#/components/headers/Location'}
            Retry-After: {$ref: '#/components/headers/RetryAfter'}
          content:
            application/json:
              schema: {oneOf: [{$ref: '#/components/schemas/Error'}, {$ref: '#/components/schemas/Batch'}]}
        "207":
          description: The events of the batch have different results. Check each one.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Batch'}
        "400": {$ref: '#/components/responses/EventsRefused'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/EventsRefused'}
        "408": {$ref: '#/components/responses/BodyStalled'}
        "409": {$ref: '#/components/responses/EventsRefused'}
        "412": {$ref: '#/components/responses/EventsRefused'}
        "413": {$ref: '#/components/responses/EventsRefused'}
        "415": {$ref: '#/components/responses/UnsupportedType'}
        "422": {$ref: '#/components/responses/EventsRefused'}
        "429": {$ref: '#/components/responses/EventsRefused'}
        5XX: {$ref: '#/components/responses/EventsRefused'}
    options:
      operationId: consentToEvents
      tags: [events]
      summary: Consent to deliveries of CloudEvents
      description: Requires the role submitter. Senders such as Azure Event Grid ask before they deliver.
      parameters:
        - {name: WebHook-Request-Origin, in: header, description: The sender., schema: {type: string}, example: eventgrid.example.org}
      responses:
        "200":
          description: The sender may deliver.
          headers:
            Allow: {required: true, schema: {type: string}}
            WebHook-Allowed-Origin: {schema: {type: string}}
            WebHook-Allowed-Rate: {schema: {type: string}}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/append:
    post:
      operationId: upgradeToAppend
      tags: [events]
      summary: Upgrade the connection to a stream of appends
      description: |
        The Go client uses this framed protocol, which docs/API.md describes. It needs HTTP/1.1, no body, and the
        header `Connection: Upgrade`. A caller without the role submitter gets its refusal as a frame.
      parameters:
        - {name: Upgrade, in: header, required: true, schema: {type: string, enum: [exonode-append/2]}}
      responses:
        "101":
          description: Both ends continue with frames.
          headers:
            Upgrade: {required: true, schema: {type: string, const: exonode-append/2}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "403": {$ref: '#/components/responses/Forbidden'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/hooks:
    get:
      operationId: listHooks
      tags: [events]
      summary: List this node's hooks
      description: Requires the role operator.
      responses:
        "200":
          description: The hooks in use.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/HookList'}
              example: {hooks: [github, orders], file: /etc/exonode/hooks.yaml}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/hooks/{name}:
    parameters:
      - {name: name, in: path, required: true, description: A hook in the node's file of `--hooks`., schema: {type: string, minLength: 1}, example: orders}
    post:
      operationId: deliverToHook
      tags: [events]
      summary: Deliver the records of another program
      description: |
        If the hook has a `signature`, the sender signs the body. Otherwise it needs the role submitter.
        A record that the hook's mapping can't read is kept with the kind FAMILY.unreadable.
        If the hook has neither `id-from` nor `signature`, send a header such as `Idempotency-Key`, or a retry is recorded again.
      security:
        - token: []
        - basic: []
        - {} # a signed delivery, a certificate, or a cluster without principals
      requestBody:
        required: true
        description: A JSON object, an array, JSON lines, or CSV or text if the mapping says so. Up to 32 MiB, also with gzip.
        content:
          application/json:
            schema: {}
            example: {order: "4711", total: 120}
          text/plain:
            schema:
              type: string
              description: It must have more than white space, after a byte order mark if it begins with one.
              pattern: "[^\t-\r \x85\xa0\u1680\u2000-\u200a\u2028\u2029\u202f\u205f\u3000\ufeff]|[\\s\\S]\ufeff"
              minLength: 1
      responses:
        "200":
          description: All records are in the chain.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Delivery'}
        "202":
          description: A record waits for approval. The others are in the chain.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Delivery'}
        "400": {$ref: '#/components/responses/DeliveryRefused'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/DeliveryRefused'}
        "404": {$ref: '#/components/responses/NotFound'}
        "408": {$ref: '#/components/responses/BodyStalled'}
        "409": {$ref: '#/components/responses/DeliveryRefused'}
        "412": {$ref: '#/components/responses/DeliveryRefused'}
        "413": {$ref: '#/components/responses/DeliveryRefused'}
        "415": {$ref: '#/components/responses/UnsupportedType'}
        "422": {$ref: '#/components/responses/DeliveryRefused'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/DeliveryRefused'}
    get:
      operationId: verifyHook
      tags: [events]
      summary: Answer Okta's verification of a hook
      description: Requires the role submitter. A hook with a signature, or a request without the header, gets 405.
      security:
        - token: []
        - basic: []
        - {}
      parameters:
        - {name: X-Okta-Verification-Challenge, in: header, schema: {type: string}, example: 7f3a9c}
      responses:
        "200":
          description: The challenge.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/HookVerification'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "404": {$ref: '#/components/responses/NotFound'}
        "405": {$ref: '#/components/responses/MethodNotAllowed'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/logs:
    post:
      operationId: exportLogs
      tags: [events]
      summary: Submit OpenTelemetry logs
      description: Requires the role submitter. This is OTLP/HTTP, so responses have the encoding of the request.
      externalDocs: {url: "https://opentelemetry.io/docs/specs/otlp/"}
      parameters:
        - {$ref: '#/components/parameters/DefaultWorkspace'}
        - {$ref: '#/components/parameters/WorkspaceHeader'}
        - {$ref: '#/components/parameters/Mapping'}
        - {name: X-Exonode-Kind, in: header, description: The kind of records without an event name., schema: {type: string}, example: app.log}
      requestBody:
        required: true
        description: An ExportLogsServiceRequest of up to 32 MiB. It may be compressed with gzip.
        content:
          application/json:
            schema: {$ref: '#/components/schemas/OtlpRequest'}
            example:
              resourceLogs:
                - resource: {attributes: [{key: service.name, value: {stringValue: shop}}]}
                  scopeLogs:
                    - logRecords:
                        - {eventName: order.shipped, timeUnixNano: "1767323045000000006", body: {stringValue: order 4711 has left}}
          application/x-protobuf: {}
      responses:
        "200":
          description: The records are in the chain, except those that `partialSuccess` reports.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/OtlpResponse'}
            application/x-protobuf: {}
        4XX: {$ref: '#/components/responses/OtlpError'}
        5XX: {$ref: '#/components/responses/OtlpError'}

  /v1/permits:
    post:
      operationId: askForPermit
      tags: [permits]
      summary: Ask whether a call may run now
      description: |
        Requires the role submitter. Run the call only after 200, and then report its outcome. The arguments are
        recorded whatever the answer is. Repeating a request with the same `attempt` is safe on any node.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/Call'}
            example: {source: billing, kind: payment.send, subject: invoice/7, arguments: {amount: 5}, session: run-1}
      responses:
        "200":
          description: The caller may run the call, once.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/CallPermit'}
              example: {permit: 14, call: 13, expires: "2026-01-02T04:04:05Z"}
          links:
            outcome: {operationId: reportOutcome, parameters: {sequence: "$response.body#/permit"}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403":
          description: "`denied`: the policy or an approver refuses the call. `unauthorized`: the caller lacks a role."
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Error'}
        "408": {$ref: '#/components/responses/BodyStalled'}
        "409":
          description: |
            - `escalated`: request `sequence` waits for approval. Repeat the same call later.
            - `taken`: the call with this `id` has run, or may have. If `field` is `outcome`, `sequence` is its event.
            - `conflict`, `not_comparable`: the `id` belongs to another call, or to one that is redacted.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Error'}
        "412": {$ref: '#/components/responses/PreconditionFailed'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "415": {$ref: '#/components/responses/UnsupportedType'}
        "422": {$ref: '#/components/responses/Unprocessable'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}
    get:
      operationId: listPermits
      tags: [permits]
      summary: List the permits that have no outcome yet
      description: Requires any role.
      parameters:
        - {$ref: '#/components/parameters/Consistency'}
        - {$ref: '#/components/parameters/AtLeast'}
      responses:
        "200":
          description: The open permits that the caller may see.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/PermitList'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/permits/{sequence}/outcome:
    post:
      operationId: reportOutcome
      tags: [permits]
      summary: Report what became of a permitted call
      description: |
        Requires the role submitter. Repeating a report has no effect. A report that contradicts the chain gets 409 with the code
        `conflict`, such as `not-run` after `succeeded`, or `succeeded` for a permit that was never taken or was given back.
      parameters:
        - {name: sequence, in: path, required: true, description: The sequence of the permit., schema: {$ref: '#/components/schemas/Position'}}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/CallReport'}
            example: {outcome: succeeded, result: {transfer: tr_81}}
      responses:
        "200":
          description: The outcome is in the chain.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/CallReported'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "404": {$ref: '#/components/responses/NotFound'}
        "408": {$ref: '#/components/responses/BodyStalled'}
        "409": {$ref: '#/components/responses/Conflict'}
        "412": {$ref: '#/components/responses/PreconditionFailed'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "415": {$ref: '#/components/responses/UnsupportedType'}
        "422": {$ref: '#/components/responses/Unprocessable'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/erasures:
    get:
      operationId: listErasures
      tags: [erasures]
      summary: List erasures, newest first
      description: Requires a role that reads the workspace `system`. The first page begins with those that wait for approval.
      parameters:
        - {name: to, in: query, allowEmptyValue: true, description: "The previous page's `next`.", schema: {$ref: '#/components/schemas/Position'}}
      responses:
        "200":
          description: A page.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ErasureList'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "412": {$ref: '#/components/responses/PreconditionFailed'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}
    post:
      operationId: erase
      tags: [erasures]
      summary: Erase the payloads of a selection, or of a list of entries
      description: |
        Requires the role operator, and the right to read every entry that the selection could match. If the erasure needs
        approval, the answer is 409 with the code `escalated`, and `sequence` is the one request. The cluster then finishes by
        itself. Repeating the call opens no second request for the same entries. A selection without a match gets 404.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ErasureRequest'}
            example: {selection: {subject: customer/7}, reason: erasure request 7}
      responses:
        "200":
          description: The erasure is running or done.
          links:
            result: {operationId: getErasure, parameters: {sequence: "$response.body#/sequence"}}
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Erasure'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "404": {$ref: '#/components/responses/NotFound'}
        "408": {$ref: '#/components/responses/BodyStalled'}
        "409": {$ref: '#/components/responses/Conflict'}
        "412": {$ref: '#/components/responses/PreconditionFailed'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "415": {$ref: '#/components/responses/UnsupportedType'}
        "422": {$ref: '#/components/responses/Unprocessable'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/erasure-preview:
    post:
      operationId: previewErasure
      tags: [erasures]
      summary: Say what an erasure would do
      description: Requires the same as an erasure, but changes nothing.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/ErasureRequest'}
            example: {selection: {subject: customer/7}}
      responses:
        "200":
          description: What matches, and what would remain.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Erasure'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "404": {$ref: '#/components/responses/NotFound'}
        "408": {$ref: '#/components/responses/BodyStalled'}
        "409": {$ref: '#/components/responses/Conflict'}
        "412": {$ref: '#/components/responses/PreconditionFailed'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "415": {$ref: '#/components/responses/UnsupportedType'}
        "422": {$ref: '#/components/responses/Unprocessable'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/erasures/{sequence}:
    get:
      operationId: getErasure
      tags: [erasures]
      summary: Report on an erasure
      description: For callers who may read its entry, or decide its request. While it runs, the node waits two seconds for its end.
      parameters:
        - {name: sequence, in: path, required: true, description: "The erasure, or its request.", schema: {$ref: '#/components/schemas/Position'}}
      responses:
        "200":
          description: How far the erasure has come.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Erasure'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "404": {$ref: '#/components/responses/NotFound'}
        "412": {$ref: '#/components/responses/PreconditionFailed'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/erasures/{sequence}/confirmation:
    get:
      operationId: getErasureConfirmation
      tags: [erasures]
      summary: Get a printable page for the person who asked for an erasure
      description: For callers who may read its entry, or decide its request. The page names no person, hold or machine.
      parameters:
        - {name: sequence, in: path, required: true, description: "The erasure, or its request.", schema: {$ref: '#/components/schemas/Position'}}
      responses:
        "200":
          description: The page.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/ErasureConfirmation'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "404": {$ref: '#/components/responses/NotFound'}
        "412": {$ref: '#/components/responses/PreconditionFailed'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/entries:
    get:
      operationId: listEntries
      tags: [entries]
      summary: List the entries that match all filters
      description: |
        Requires a role that reads entries. A page ends after about a second, even if it is empty: continue while it has a
        `next_page_token`. A filter that no entry can match gets 400, such as a range that ends before it starts.
      parameters:
        - {$ref: '#/components/parameters/FilterWorkspace'}
        - {$ref: '#/components/parameters/FilterKind'}
        - {$ref: '#/components/parameters/FilterSource'}
        - {$ref: '#/components/parameters/FilterPrincipal'}
        - {$ref: '#/components/parameters/FilterSubject'}
        - {$ref: '#/components/parameters/FilterActor'}
        - {$ref: '#/components/parameters/FilterIdPrefix'}
        - {$ref: '#/components/parameters/FilterVerdict'}
        - {$ref: '#/components/parameters/FilterTimeFrom'}
        - {$ref: '#/components/parameters/FilterTimeTo'}
        - {$ref: '#/components/parameters/FilterEventTimeFrom'}
        - {$ref: '#/components/parameters/FilterEventTimeTo'}
        - {$ref: '#/components/parameters/FilterCause'}
        - {$ref: '#/components/parameters/FilterText'}
        - {$ref: '#/components/parameters/FilterWhere'}
        - {$ref: '#/components/parameters/FilterPerson'}
        - {$ref: '#/components/parameters/FilterOthers'}
        - {$ref: '#/components/parameters/UserEvents'}
        - {name: from, in: query, allowEmptyValue: true, description: The first sequence., schema: {$ref: '#/components/schemas/Position'}}
        - {name: to, in: query, allowEmptyValue: true, description: The sequence after the last one. 0 is the end of the chain., schema: {$ref: '#/components/schemas/Position'}}
        - {name: reverse, in: query, allowEmptyValue: true, description: Start with the newest entry., schema: {type: boolean}}
        - {name: limit, in: query, allowEmptyValue: true, description: The size of a page. 0 is 100., schema: {type: integer, minimum: 0, maximum: 1000}, example: 20}
        - {name: rows, in: query, allowEmptyValue: true, description: "Return `columns` and `rows`, and leave `entries` empty.", schema: {type: boolean}}
        - {name: page_token, in: query, description: "The previous page's `next_page_token`. Filters, range and order must stay the same.", schema: {type: string}}
        - {$ref: '#/components/parameters/Consistency'}
        - {$ref: '#/components/parameters/AtLeast'}
      responses:
        "200":
          description: A page.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Page'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "412": {$ref: '#/components/responses/PreconditionFailed'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/entries/{sequence}:
    get:
      operationId: getEntry
      tags: [entries]
      summary: Get an entry
      description: Requires a role that reads the entry.
      parameters:
        - {$ref: '#/components/parameters/Sequence'}
        - {$ref: '#/components/parameters/Consistency'}
        - {$ref: '#/components/parameters/AtLeast'}
      responses:
        "200":
          description: The entry.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Entry'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "404": {$ref: '#/components/responses/NotFound'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/entries/{sequence}/receipt:
    get:
      operationId: getReceipt
      tags: [entries]
      summary: Get an entry's receipt
      description: Requires a role that reads the entry. The node waits until a final checkpoint covers the entry.
      parameters:
        - {$ref: '#/components/parameters/Sequence'}
        - {$ref: '#/components/parameters/Consistency'}
        - {$ref: '#/components/parameters/AtLeast'}
      responses:
        "200":
          description: The entry with its payload, an inclusion proof and a checkpoint, as in c2sp.org/tlog-proof.
          content:
            text/plain:
              schema: {type: string, pattern: '^c2sp\.org/tlog-proof@v1\n'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "404": {$ref: '#/components/responses/NotFound'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/entries/{sequence}/verdict:
    get:
      operationId: explainVerdict
      tags: [policy]
      summary: Explain an entry's verdict
      description: For readers of the entry, and approvers of a pending request. An entry without a verdict gets 404.
      parameters:
        - {$ref: '#/components/parameters/Sequence'}
        - {$ref: '#/components/parameters/Consistency'}
        - {$ref: '#/components/parameters/AtLeast'}
      responses:
        "200":
          description: The verdict, under the policy that was in force for it.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Explanation'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "404": {$ref: '#/components/responses/NotFound'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/extract:
    get:
      operationId: getExtract
      tags: [entries]
      summary: Get the entries that match all filters, with a proof
      description: |
        Requires a role that reads entries. The extract has those that the caller may read, and their redactions. The node waits
        until a final checkpoint covers them. An empty parameter gets 400, so that an unset variable can't select everything.
        So does a range beyond the chain's end. A workspace of which the caller may read nothing gets 403.
      parameters: &extractParameters
        - {$ref: '#/components/parameters/FilterWorkspace'}
        - {$ref: '#/components/parameters/FilterKind'}
        - {$ref: '#/components/parameters/FilterSource'}
        - {$ref: '#/components/parameters/FilterPrincipal'}
        - {$ref: '#/components/parameters/FilterSubject'}
        - {$ref: '#/components/parameters/FilterActor'}
        - {$ref: '#/components/parameters/FilterIdPrefix'}
        - {$ref: '#/components/parameters/FilterVerdict'}
        - {$ref: '#/components/parameters/FilterTimeFrom'}
        - {$ref: '#/components/parameters/FilterTimeTo'}
        - {$ref: '#/components/parameters/FilterEventTimeFrom'}
        - {$ref: '#/components/parameters/FilterEventTimeTo'}
        - {$ref: '#/components/parameters/FilterCause'}
        - {$ref: '#/components/parameters/FilterText'}
        - {$ref: '#/components/parameters/FilterWhere'}
        - {$ref: '#/components/parameters/FilterPerson'}
        - {$ref: '#/components/parameters/FilterOthers'}
        - {$ref: '#/components/parameters/UserEvents'}
        - {$ref: '#/components/parameters/Consistency'}
        - {$ref: '#/components/parameters/AtLeast'}
        - {name: from, in: query, description: The first sequence., schema: {$ref: '#/components/schemas/Position'}}
        - {name: to, in: query, description: The sequence after the last one. 0 is the end of the chain., schema: {$ref: '#/components/schemas/Position'}}
        - {name: previous_size, in: query, description: The `size` in the previous extract's last line. It adds a consistency proof., schema: {$ref: '#/components/schemas/Position'}}
        - name: complete
          in: query
          description: |
            By default, the node adds a proof that no event of `workspace` is missing, if the only other filters are `time_from` and
            `time_to`. The extract then reaches to the tallies around them. Without `time_to`, it may lack the last minute's events.
            `true` fails without that proof, and `false` returns exactly the matching entries.
          schema: {type: boolean}
        - name: steps
          in: query
          description: By default, an extract has the changes of keys, the log's restores and recoveries, and the proofs of expiry. `false` leaves them out.
          schema: {type: boolean}
        - name: witnessed
          in: query
          description: Waits until a quorum of outside witnesses has cosigned the checkpoint.
          schema: {type: boolean}
      responses: &extractResponses
        "200":
          description: |
            An extract, as docs/FORMAT.md specifies it. If the node fails later, the last line is `{"error":…}`, and the connection breaks.
            The schema is that of one line.
          headers:
            Exonode-Complete-To: {description: 'The time up to which the extract is complete, if it proves that.', schema: {type: string, format: date-time}}
          content:
            application/x-ndjson:
              schema: {type: object}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "412": {$ref: '#/components/responses/PreconditionFailed'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}
    post:
      operationId: continueExtract
      tags: [entries]
      summary: Get an extract that keeps the erased entries of the previous one
      description: |
        Like GET, for the filters `text`, `where`, `person`, `subject` and `actor`. An entry whose payload has been erased may no
        longer match these, and would seem to have disappeared.
      parameters: *extractParameters
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                keep: {type: array, description: "The previous extract's sequences, in ascending order.", items: {type: integer, format: uint64, minimum: 0, maximum: 18446744073709551615}}
      responses: *extractResponses

  /v1/names:
    get:
      operationId: suggestNames
      tags: [entries]
      summary: Suggest workspaces or kinds
      description: Requires a role that reads entries. The answer has only names that the caller may see, and may lack some.
      parameters:
        - {name: of, in: query, required: true, description: What to suggest., schema: {type: string, enum: [workspace, kind]}}
        - {name: prefix, in: query, description: How the names begin., schema: {type: string}}
      responses:
        "200":
          description: Up to 50 names, in order.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Names'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/histogram:
    get:
      operationId: countEntries
      tags: [entries]
      summary: Count the entries that match all filters, by their time
      description: |
        Requires a role that reads entries, and counts only those that the caller may read. The node counts from the newest
        entry back, for about a second. Unless the answer is `complete`, continue with its `from` as the parameter `to`.
      parameters:
        - {$ref: '#/components/parameters/FilterWorkspace'}
        - {$ref: '#/components/parameters/FilterKind'}
        - {$ref: '#/components/parameters/FilterSource'}
        - {$ref: '#/components/parameters/FilterPrincipal'}
        - {$ref: '#/components/parameters/FilterSubject'}
        - {$ref: '#/components/parameters/FilterActor'}
        - {$ref: '#/components/parameters/FilterIdPrefix'}
        - {$ref: '#/components/parameters/FilterVerdict'}
        - {$ref: '#/components/parameters/FilterTimeFrom'}
        - {$ref: '#/components/parameters/FilterTimeTo'}
        - {$ref: '#/components/parameters/FilterEventTimeFrom'}
        - {$ref: '#/components/parameters/FilterEventTimeTo'}
        - {$ref: '#/components/parameters/FilterCause'}
        - {$ref: '#/components/parameters/FilterText'}
        - {$ref: '#/components/parameters/FilterWhere'}
        - {$ref: '#/components/parameters/FilterPerson'}
        - {$ref: '#/components/parameters/FilterOthers'}
        - {$ref: '#/components/parameters/UserEvents'}
        - {name: from, in: query, allowEmptyValue: true, description: The first sequence., schema: {$ref: '#/components/schemas/Position'}}
        - {name: to, in: query, allowEmptyValue: true, description: The sequence after the last one. 0 is the end of the chain., schema: {$ref: '#/components/schemas/Position'}}
        - {name: clock, in: query, allowEmptyValue: true, description: "The time to count by: that of the entry, or that at which its event happened.", schema: {type: string, enum: [entry, event], default: entry}}
        - {name: top, in: query, allowEmptyValue: true, description: Also count the matches by kind and by workspace., schema: {type: boolean}}
        - {name: actors, in: query, allowEmptyValue: true, description: "Like `top`, but also count by actor. That reads each match, so it is slower.", schema: {type: boolean}}
        - {name: time_zone, in: query, allowEmptyValue: true, description: "The time zone in which days begin. Buckets follow its changes to and from summer time.", schema: {type: string}, example: Europe/Berlin}
        - {name: utc_offset, in: query, allowEmptyValue: true, description: "Without `time_zone`: a fixed zone, in seconds east of UTC.", schema: {type: integer, minimum: -86400, maximum: 86400}, example: 3600}
        - {$ref: '#/components/parameters/Consistency'}
        - {$ref: '#/components/parameters/AtLeast'}
      responses:
        "200":
          description: The counts.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Histogram'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/calls:
    get:
      operationId: listCalls
      tags: [permits]
      summary: List guarded calls with their verdicts, approvers and outcomes
      description: |
        Lists what the caller may see. A page ends after about a second, even if it is empty: continue while it has a
        `next_page_token`.
      parameters:
        - {name: session, in: query, description: "This exact session. Pass `principal` too, since callers name their own sessions.", schema: {type: string, minLength: 1, pattern: &notBlank "[^\t-\r \x85\xa0\u1680\u2000-\u200a\u2028\u2029\u202f\u205f\u3000]"}}
        - {name: from, in: query, allowEmptyValue: true, description: The first sequence., schema: {$ref: '#/components/schemas/Position'}}
        - {name: to, in: query, allowEmptyValue: true, description: The sequence after the last one. 0 is the end of the chain., schema: {$ref: '#/components/schemas/Position'}}
        - {name: reverse, in: query, allowEmptyValue: true, description: Start with the newest call., schema: {type: boolean}}
        - {name: workspace, in: query, description: This exact workspace., schema: {type: string, minLength: 1, pattern: *notBlank}}
        - {$ref: '#/components/parameters/FilterPrincipal'}
        - {name: limit, in: query, allowEmptyValue: true, description: The size of a page. 0 is 100., schema: {type: integer, minimum: 0, maximum: 1000}, example: 20}
        - {name: page_token, in: query, description: "The previous page's `next_page_token`. The other parameters must stay the same.", schema: {type: string}}
        - {$ref: '#/components/parameters/Consistency'}
        - {$ref: '#/components/parameters/AtLeast'}
      responses:
        "200":
          description: A page.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/CallPage'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "412": {$ref: '#/components/responses/PreconditionFailed'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/sessions:
    get:
      operationId: listSessions
      tags: [permits]
      summary: List the sessions of recent calls, the most recently active first
      description: A page covers at most 5,000 calls that the caller may see. A session with older calls is on later pages too.
      parameters:
        - {name: workspace, in: query, description: This exact workspace., schema: {type: string, minLength: 1, pattern: *notBlank}}
        - {$ref: '#/components/parameters/FilterPrincipal'}
        - {name: limit, in: query, allowEmptyValue: true, description: The size of a page. 0 is 100., schema: {type: integer, minimum: 0, maximum: 1000}, example: 20}
        - {name: page_token, in: query, description: "The previous page's `next_page_token`. The other parameters must stay the same.", schema: {type: string}}
        - {$ref: '#/components/parameters/Consistency'}
        - {$ref: '#/components/parameters/AtLeast'}
      responses:
        "200":
          description: A page.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SessionPage'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "412": {$ref: '#/components/responses/PreconditionFailed'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/lookup:
    get:
      operationId: lookUpEvent
      tags: [entries]
      summary: Find out what became of an event
      description: Requires a role that reads entries. An unused ID gets 404 if the caller may read the whole source, and otherwise 403.
      parameters:
        - {name: workspace, in: query, description: The event's workspace., schema: {type: string, minLength: 1, pattern: *notBlank, default: default}}
        - {name: source, in: query, required: true, description: The event's source., schema: {type: string, minLength: 1}, example: /agents/a1}
        - {name: id, in: query, required: true, description: The event's ID., schema: {type: string, minLength: 1}, example: spawn-1}
        - {$ref: '#/components/parameters/Consistency'}
        - {$ref: '#/components/parameters/AtLeast'}
      responses:
        "200":
          description: The event's state.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Lookup'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "404": {$ref: '#/components/responses/NotFound'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/watch:
    get:
      operationId: watchEntries
      tags: [entries]
      summary: Follow the chain as server-sent events
      description: |
        Requires a role that reads entries. The response doesn't end, except after an `error` event.
        An idle node sends a comment and an `id` every ten seconds. A stale node sends the entries that it has, and
        then an error with the reason `node_stale`.
      parameters:
        - {$ref: '#/components/parameters/FilterWorkspace'}
        - {$ref: '#/components/parameters/FilterKind'}
        - {$ref: '#/components/parameters/FilterSource'}
        - {$ref: '#/components/parameters/FilterPrincipal'}
        - {$ref: '#/components/parameters/FilterSubject'}
        - {$ref: '#/components/parameters/FilterActor'}
        - {$ref: '#/components/parameters/FilterIdPrefix'}
        - {$ref: '#/components/parameters/FilterVerdict'}
        - {$ref: '#/components/parameters/FilterTimeFrom'}
        - {$ref: '#/components/parameters/FilterTimeTo'}
        - {$ref: '#/components/parameters/FilterEventTimeFrom'}
        - {$ref: '#/components/parameters/FilterEventTimeTo'}
        - {$ref: '#/components/parameters/FilterCause'}
        - {$ref: '#/components/parameters/FilterText'}
        - {$ref: '#/components/parameters/FilterWhere'}
        - {$ref: '#/components/parameters/FilterPerson'}
        - {$ref: '#/components/parameters/FilterOthers'}
        - {$ref: '#/components/parameters/UserEvents'}
        - {name: from, in: query, allowEmptyValue: true, description: "The first sequence. Without it, the node sends only new entries.", schema: {$ref: '#/components/schemas/Position'}, example: 0}
        - name: consistency
          in: query
          allowEmptyValue: true
          description: With `stale`, the stream stays open even if the node is stale.
          schema: {type: string, enum: [linearizable, stale], default: linearizable}
        - name: Last-Event-ID
          in: header
          description: The last `id` that arrived, to resume on any node. It replaces `from`.
          schema: {type: string, pattern: '^([0-9]+(-[0-9]+)?(~[A-Za-z0-9_-]*)?)?$'}
      responses:
        "200":
          description: The stream. The schema is that of one event.
          headers:
            Exonode-Partial: {description: Set if the caller's rights may have narrowed the stream., schema: {type: boolean}}
            Exonode-Stale: {description: Set if the node may be missing new entries., schema: {type: boolean}}
          content:
            text/event-stream:
              schema: {$ref: '#/components/schemas/WatchEvent'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "412": {$ref: '#/components/responses/PreconditionFailed'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/head:
    get:
      operationId: getHead
      tags: [entries]
      summary: Get the chain's size and newest hash
      description: Requires any role.
      parameters:
        - {$ref: '#/components/parameters/Consistency'}
        - {$ref: '#/components/parameters/AtLeast'}
      responses:
        "200":
          description: The head.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Head'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/deletion-preview:
    post:
      operationId: previewDeletion
      tags: [retention]
      summary: Say what a change would delete
      description: For callers who may propose or decide the change, or read all entries. Set exactly one member.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/DeletionRequest'}
            example: {loss: [{first: 1, last: 2}]}
      responses:
        "200":
          description: What it would delete now.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Deletion'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "404": {$ref: '#/components/responses/NotFound'}
        "408": {$ref: '#/components/responses/BodyStalled'}
        "412": {$ref: '#/components/responses/PreconditionFailed'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "415": {$ref: '#/components/responses/UnsupportedType'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/retention:
    get:
      operationId: getRetention
      tags: [retention]
      summary: List the retention periods, with what expires next
      description: For callers who may read the policy. It counts the events that they may read.
      parameters:
        - {$ref: '#/components/parameters/Consistency'}
        - {$ref: '#/components/parameters/AtLeast'}
      responses:
        "200":
          description: The periods in force.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Retention'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "412": {$ref: '#/components/responses/PreconditionFailed'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/entries/{sequence}/retention:
    get:
      operationId: getEntryRetention
      tags: [retention]
      summary: Say how long an entry keeps its payload
      description: For readers of the entry.
      parameters:
        - {name: sequence, in: path, required: true, description: The entry., schema: {$ref: '#/components/schemas/Position'}}
        - {$ref: '#/components/parameters/Consistency'}
        - {$ref: '#/components/parameters/AtLeast'}
      responses:
        "200":
          description: Its holds and its period.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/EntryRetention'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "404": {$ref: '#/components/responses/NotFound'}
        "412": {$ref: '#/components/responses/PreconditionFailed'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/policy/retain:
    post:
      operationId: draftRetention
      tags: [retention]
      summary: Draft a policy with another retention period
      description: For callers who may read the policy. It changes nothing.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/RetainRequest'}
            example: {what: login.*, for: 3 months}
      responses:
        "200":
          description: The policy to propose.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/RetainDraft'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "408": {$ref: '#/components/responses/BodyStalled'}
        "412": {$ref: '#/components/responses/PreconditionFailed'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "415": {$ref: '#/components/responses/UnsupportedType'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/policy:
    get:
      operationId: getPolicy
      tags: [policy]
      summary: Get the policy in force, or an earlier one
      description: Requires any role without a scope.
      parameters:
        - {name: at, in: query, allowEmptyValue: true, description: Get the policy after this entry., schema: {$ref: '#/components/schemas/Position'}}
        - {$ref: '#/components/parameters/Consistency'}
        - {$ref: '#/components/parameters/AtLeast'}
      responses:
        "200":
          description: The policy, with today's kinds and roles.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Policy'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "404": {$ref: '#/components/responses/NotFound'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/policy/check:
    post:
      operationId: checkPolicy
      tags: [policy]
      summary: Check a policy, and compare it with the one in force
      description: Requires any role without a scope. It changes nothing.
      parameters:
        - {$ref: '#/components/parameters/Canonical'}
        - {name: at, in: query, allowEmptyValue: true, description: Compare with the policy after this entry., schema: {$ref: '#/components/schemas/Position'}}
        - {$ref: '#/components/parameters/Consistency'}
        - {$ref: '#/components/parameters/AtLeast'}
      requestBody: {$ref: '#/components/requestBodies/PolicyFile'}
      responses:
        "200":
          description: The result, also if the file has problems.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/PolicyCheck'}
              example: {ok: false, from_revision: 1, problems: [{line: 2, path: norm, text: want a number}]}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/policy/try:
    post:
      operationId: tryPolicy
      tags: [policy]
      summary: List the past verdicts that a policy would change
      description: Requires a role that reads entries, without a scope. It compares up to 100,000 entries, for at most 20 s. A file with problems gets 400.
      parameters:
        - {name: to, in: query, allowEmptyValue: true, description: The sequence after the last one to compare. 0 is the end of the chain., schema: {$ref: '#/components/schemas/Position'}}
        - {$ref: '#/components/parameters/Canonical'}
        - {$ref: '#/components/parameters/Consistency'}
        - {$ref: '#/components/parameters/AtLeast'}
      requestBody: {$ref: '#/components/requestBodies/PolicyFile'}
      responses:
        "200":
          description: Lines of JSON. The schema is that of one line.
          content:
            application/x-ndjson:
              schema: {$ref: '#/components/schemas/TrialLine'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "413": {$ref: '#/components/responses/TooLarge'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /checkpoint:
    get:
      operationId: getCheckpoint
      tags: [transparency]
      summary: Get the newest final checkpoint
      description: Requires any role, or none with `--public-log`. The route also supports ranges.
      externalDocs: {url: "https://c2sp.org/tlog-tiles"}
      parameters:
        - {$ref: '#/components/parameters/IfNoneMatch'}
      responses:
        "200":
          description: A signed note.
          headers:
            Exonode-Stale: {description: Set if the node may be missing newer checkpoints., schema: {type: boolean}}
            ETag: {$ref: '#/components/headers/ETag'}
          content:
            text/plain:
              schema: {type: string}
        "304": {$ref: '#/components/responses/NotModified'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "404": {$ref: '#/components/responses/NotFound'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /tile/{level}/{index}:
    get:
      operationId: getTile
      tags: [transparency]
      summary: Get a tile of hashes, or a bundle of headers
      description: Requires an auditor without a scope, or no role with `--public-log`. The route also supports ranges.
      externalDocs: {url: "https://c2sp.org/tlog-tiles"}
      parameters:
        - name: level
          in: path
          required: true
          description: A level of the tree, or `entries` for headers.
          schema: {type: string, enum: ["0", "1", "2", "3", "4", "5", "6", "7", entries]}
          example: "0"
        - name: index
          in: path
          required: true
          description: The tile's number, such as `000` or `x001/067`. A partial tile adds its width, as in `000.p/5`. Slashes may be escaped.
          schema: {type: string, pattern: '^(x[0-9]{3}/)*[0-9]{3}(\.p/[1-9][0-9]{0,2})?$'}
          example: 000.p/5
        - {$ref: '#/components/parameters/IfNoneMatch'}
      responses:
        "200":
          description: The tile.
          headers:
            ETag: {$ref: '#/components/headers/ETag'}
          content:
            application/octet-stream:
              schema: {type: string, format: binary}
        "304": {$ref: '#/components/responses/NotModified'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "404": {$ref: '#/components/responses/NotFound'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /witness/add-checkpoint:
    post:
      operationId: addCheckpoint
      tags: [transparency]
      summary: Cosign the checkpoint of another log
      description: The log's signature identifies the caller. A node without `--witness-logs` answers 404.
      externalDocs: {url: "https://c2sp.org/tlog-witness"}
      security: []
      requestBody:
        required: true
        content:
          text/plain:
            schema: {type: string, description: "The old size, a consistency proof, an empty line and the checkpoint."}
          application/octet-stream:
            schema: {type: string, format: binary}
      responses:
        "200":
          description: The witness's cosignatures.
          content:
            text/plain:
              schema: {type: string}
        "409":
          description: The old size isn't that of the tree that the witness cosigned last. The body has that size.
          content:
            text/x.tlog.size:
              schema: {type: string, pattern: '^[0-9]+\n$'}
        "422":
          description: The proof is invalid, or the checkpoint contradicts the tree that the witness cosigned last.
          content:
            text/plain:
              schema: {type: string}
        4XX: {$ref: '#/components/responses/WitnessError'}
        5XX: {$ref: '#/components/responses/WitnessError'}

  /v1/status:
    get:
      operationId: getStatus
      tags: [monitoring]
      summary: Get this node's view of the cluster
      description: Requires any role.
      responses:
        "200":
          description: The status.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Status'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/health:
    get:
      operationId: getHealth
      tags: [monitoring]
      summary: Evaluate the cluster as this node sees it
      description: Requires any role.
      responses:
        "200":
          description: The evaluation, also if the cluster is down.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Health'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}
    post:
      operationId: evaluateHealth
      tags: [monitoring]
      summary: Evaluate the answers of several nodes
      description: Requires any role. A single node can't see the other side of a partition.
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: array, maxItems: 100, items: {$ref: '#/components/schemas/NodeAnswer'}}
            example: [{address: "127.0.0.1:7482", status: {nodeId: nl2ry2jmwh6qpzhyblgwepxslk, state: Leader, ready: true}}]
      responses:
        "200":
          description: The evaluation.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Health'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/activity:
    get:
      operationId: getActivity
      tags: [monitoring]
      summary: Get the rate and latency of the last five minutes
      description: Requires any role without a scope.
      responses:
        "200":
          description: The intervals, starting with the oldest.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Activity'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /livez:
    get:
      operationId: getLiveness
      tags: [monitoring]
      summary: Check that the process answers
      security: []
      responses:
        "200":
          description: It does.
          headers:
            Exonode-Has-Leader: {description: "Whether the node knows a leader at this moment. Relays, rehearsals and forked nodes omit it.", schema: {type: boolean}}
          content:
            text/plain:
              schema: {type: string}
              example: "ok\n"
        "403": {$ref: '#/components/responses/Forbidden'}

  /readyz:
    get:
      operationId: getReadiness
      tags: [monitoring]
      summary: Check that the node serves and votes
      security: []
      parameters:
        - {name: to, in: query, description: "With `stop`, ask whether the cluster can spare the node instead. Other values are ignored.", schema: {type: string}, example: stop}
      responses:
        "200":
          description: The node is ready (`ok`), or the cluster can spare it (`may stop`).
          content:
            text/plain:
              schema: {type: string}
              example: "ok\n"
        "403": {$ref: '#/components/responses/Forbidden'}
        "409":
          description: The quorum needs this node.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Error'}
        "412":
          description: The node may restart, but keep its disk, which may have the last copy of some entries.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Error'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /metrics:
    get:
      operationId: getMetrics
      tags: [monitoring]
      summary: Get the node's metrics
      description: >-
        The labels `destination`, `location` and `rule` have the value `(any)`, unless the request has a token with a role without
        a scope. If the operator has made the metrics private, the route requires such a token.
      security: []
      responses:
        "200":
          description: Metrics in Prometheus' format. docs/API.md lists them.
          content:
            text/plain:
              schema: {type: string}
              example: "exonode_ready 1\n"
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}

  /v1/debug:
    post:
      operationId: getDiagnostics
      tags: [maintenance]
      summary: Collect a member's diagnostic files
      description: Requires an operator without a scope. The response takes as long as the CPU profile.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/DebugRequest'}
            example: {cpu_seconds: 0}
      responses:
        "200":
          description: The files, by name.
          content:
            application/json:
              schema: {type: object, additionalProperties: {type: string, contentEncoding: base64}}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "404": {$ref: '#/components/responses/NotFound'}
        "412": {$ref: '#/components/responses/PreconditionFailed'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/log-level:
    post:
      operationId: setLogLevel
      tags: [maintenance]
      summary: Change a member's log level until it restarts
      description: Requires an operator without a scope.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/LogLevelRequest'}
            example: {level: info}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "404": {$ref: '#/components/responses/NotFound'}
        "412": {$ref: '#/components/responses/PreconditionFailed'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/node-key:
    post:
      operationId: rotateNodeKey
      tags: [maintenance]
      summary: Replace the identity and cosigning keys of members
      description: Requires an operator without a scope. If the code is `escalated`, repeat the call once its request is approved. With `node_ids`, the members share one request, and each has its own result in a response with the status 200.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/NodeKeyRequest'}
            example: {}
      responses:
        "200":
          description: The member has new keys, and the object is empty. With `node_ids`, it has each member's result.
          content:
            application/json:
              schema:
                anyOf:
                  - {$ref: '#/components/schemas/NodeKeyResponse'}
                  - {type: object, additionalProperties: false}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "404": {$ref: '#/components/responses/NotFound'}
        "409": {$ref: '#/components/responses/Conflict'}
        "412": {$ref: '#/components/responses/PreconditionFailed'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/secret:
    post:
      operationId: rotateSecret
      tags: [maintenance]
      summary: Replace the cluster's secret
      description: Requires an operator without a scope, and a quorum. If `current` isn't the cluster's secret, the status is 400. If the code is `escalated`, repeat the call once its request is approved, with any `next`.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/SecretRequest'}
      responses:
        "200":
          description: A quorum has the new secret.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/SecretResponse'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "404": {$ref: '#/components/responses/NotFound'}
        "409": {$ref: '#/components/responses/Conflict'}
        "412": {$ref: '#/components/responses/PreconditionFailed'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/backup:
    post:
      operationId: noteBackup
      tags: [maintenance]
      summary: Report the state of a backup
      description: Requires an auditor without a scope. The status and the metrics `exonode_backup_*` show the report.
      requestBody:
        content:
          application/json:
            schema: {$ref: '#/components/schemas/BackupReport'}
            example: {age_seconds: 2}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "404": {$ref: '#/components/responses/NotFound'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/backup/verification:
    post:
      operationId: noteBackupVerification
      tags: [maintenance]
      summary: Report whether a backup is sound, or confirm a piped one
      description: Requires an auditor without a scope. The status shows the result. A backup that the cluster doesn't know is ignored.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/BackupVerification'}
            example: {names: [/var/backups/daily]}
      responses:
        "200": {$ref: '#/components/responses/Done'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "404": {$ref: '#/components/responses/NotFound'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/lab:
    get:
      operationId: getLab
      tags: [lab]
      summary: Get the lab's state and recent history
      description: Requires any role without a scope.
      responses:
        "200":
          description: The state.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Lab'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "404": {$ref: '#/components/responses/NotFound'}
        "412": {$ref: '#/components/responses/PreconditionFailed'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/lab/scenario:
    get:
      operationId: getLabScenario
      tags: [lab]
      summary: Get the last 500 faults as a scenario
      description: Requires any role without a scope. Before the first fault, the status is 412.
      responses:
        "200":
          description: A file for `exonode chaos run`.
          content:
            application/yaml: {}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "404": {$ref: '#/components/responses/NotFound'}
        "412": {$ref: '#/components/responses/PreconditionFailed'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/lab/actions:
    post:
      operationId: actInLab
      tags: [lab]
      summary: Inject or heal a fault
      description: Requires an operator without a scope. The action completes even if it stops the node that was asked.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/LabAction'}
            example: {action: heal}
      responses:
        "200":
          description: The action was carried out.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/LabResult'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "404": {$ref: '#/components/responses/NotFound'}
        "412": {$ref: '#/components/responses/PreconditionFailed'}
        "415": {$ref: '#/components/responses/UnsupportedType'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /v1/lab/probes:
    post:
      operationId: switchLabProbes
      tags: [lab]
      summary: Switch probe writes on or off
      description: Requires an operator without a scope. Probes stop after 5 s without a `GET /v1/lab`.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/LabSwitch'}
            example: {"on": false}
      responses:
        "200":
          description: The new setting.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/LabSwitch'}
        "400": {$ref: '#/components/responses/BadRequest'}
        "401": {$ref: '#/components/responses/Unauthenticated'}
        "403": {$ref: '#/components/responses/Forbidden'}
        "404": {$ref: '#/components/responses/NotFound'}
        "412": {$ref: '#/components/responses/PreconditionFailed'}
        "415": {$ref: '#/components/responses/UnsupportedType'}
        "429": {$ref: '#/components/responses/Busy'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /openapi.json:
    get:
      operationId: getOpenapiJson
      tags: [description]
      summary: Get this file as JSON
      security: []
      parameters:
        - {$ref: '#/components/parameters/IfNoneMatch'}
      responses:
        "200":
          description: The OpenAPI file of this node's version.
          headers:
            ETag: {$ref: '#/components/headers/ETag'}
          content:
            application/json:
              schema: {type: object}
        "304": {$ref: '#/components/responses/NotModified'}
        "403": {$ref: '#/components/responses/Forbidden'}
        5XX: {$ref: '#/components/responses/Unavailable'}

  /openapi.yaml:
    get:
      operationId: getOpenapiYaml
      tags: [description]
      summary: Get this file as YAML
      security: []
      parameters:
        - {$ref: '#/components/parameters/IfNoneMatch'}
      responses:
        "200":
          description: The OpenAPI file of this node's version.
          headers:
            ETag: {$ref: '#/components/headers/ETag'}
          content:
            application/yaml: {}
        "304": {$ref: '#/components/responses/NotModified'}
        "403": {$ref: '#/components/responses/Forbidden'}
        5XX: {$ref: '#/components/responses/Unavailable'}

components:
  securitySchemes:
    token: {type: http, scheme: bearer, description: "A principal's token, from `exonode token issue` or `exonode login`."}
    certificate: {type: mutualTLS, description: A client certificate with a principal's registered key. Every route takes it instead of a token.}
    basic: {type: http, scheme: basic, description: A principal's token as the password. The user name is ignored.}

  parameters:
    Sequence: {name: sequence, in: path, required: true, description: The entry's position in the chain., schema: {$ref: '#/components/schemas/Position'}, example: 1}
    Consistency:
      name: consistency
      in: query
      allowEmptyValue: true
      description: |
        - `linearizable` sees every event that was acknowledged before the read began, and needs a leader.
        - `session` sees at least the entry `at_least`.
        - `stale` sees whatever the node has.
      schema: {type: string, enum: [linearizable, session, stale], default: linearizable}
    AtLeast:
      name: at_least
      in: query
      allowEmptyValue: true
      description: |
        The sequence that a `session` read must see, such as that of your last event. The node waits up to 30 s for
        it, and then answers 503 with the code `behind`. A `linearizable` read refuses it with 400.
      schema: {$ref: '#/components/schemas/Position'}
    DefaultWorkspace: {name: workspace, in: query, description: The workspace of events that name none. It is checked as part of those events., schema: {type: string, minLength: 1, pattern: *notBlank}}
    WorkspaceHeader:
      name: X-Exonode-Workspace
      in: header
      description: The workspace of events that name none, unless the query has one.
      schema: {type: string, minLength: 1, pattern: *notBlank}
    Mapping:
      name: X-Exonode-Mapping
      in: header
      description: A hook of this node, or a built-in mapping such as `cloudtrail`, whose settings apply to the records. Plain events take none.
      schema: {type: string}
    Canonical: {name: canonical, in: query, allowEmptyValue: true, description: The body is a policy's canonical form instead of a file., schema: {type: boolean}}
    IfNoneMatch: {name: If-None-Match, in: header, description: The `ETag` of an earlier response., schema: {type: string}}
    FilterWorkspace: {name: workspace, in: query, description: This exact workspace., schema: {$ref: '#/components/schemas/Workspace'}}
    FilterKind:
      name: kind
      in: query
      description: A kind, the type of a CloudEvent, or a prefix with a trailing `*`.
      schema: {type: string, minLength: 1, pattern: '^[^*,;|]*\*?$'}
      example: agent.*
    FilterSource: {name: source, in: query, description: This exact source., schema: {$ref: '#/components/schemas/Text', minLength: 1, pattern: *notBlank, maxLength: 512}}
    FilterPrincipal: {name: principal, in: query, description: This exact principal., schema: {type: string, minLength: 1, pattern: *notBlank}}
    FilterSubject:
      name: subject
      in: query
      description: This exact subject, also of an operation that was permitted, denied or held for approval.
      schema: {$ref: '#/components/schemas/Text', minLength: 1, pattern: *notBlank, maxLength: 1024}
    FilterActor: {name: actor, in: query, description: "This exact actor, which is the event's attribute `authid`.", schema: {$ref: '#/components/schemas/Text', minLength: 1, pattern: *notBlank, maxLength: 4096}}
    FilterIdPrefix: {name: id_prefix, in: query, description: The beginning of the ID., schema: {$ref: '#/components/schemas/Text', minLength: 1, pattern: *notBlank, maxLength: 256}}
    FilterVerdict:
      name: verdict
      in: query
      description: The gate's decision. `escalate`, `approval` and `waits` select requests for approval, pending or not.
      schema: {type: string, enum: [permit, permitted, warn, warned, escalate, escalated, approval, waits, deny, denied, emergency]}
    FilterTimeFrom: {name: time_from, in: query, description: The earliest time of the entry. Times lie between 1678 and 2262., schema: {$ref: '#/components/schemas/Time'}}
    FilterTimeTo: {name: time_to, in: query, description: The entry's time is before this one., schema: {$ref: '#/components/schemas/Time'}}
    FilterEventTimeFrom: {name: event_time_from, in: query, description: "Like `time_from`, for the event's own time, or the entry's if it has none.", schema: {$ref: '#/components/schemas/Time'}}
    FilterEventTimeTo: {name: event_time_to, in: query, description: "Like `time_to`, for the event's own time, or the entry's if it has none.", schema: {$ref: '#/components/schemas/Time'}}
    FilterCause: {name: cause, in: query, description: A sequence among the entry's causes., schema: {$ref: '#/components/schemas/Position'}}
    UserEvents: {name: user_events, in: query, description: "Only events outside workspace `system`, with their requests and denials.", schema: {type: boolean}}
    FilterText: {name: text, in: query, description: "A part of the payload, in any case.", schema: {type: string, minLength: 1, pattern: *notBlank, maxLength: 1024}}
    FilterWhere:
      name: where
      in: query
      description: A condition on a JSON payload. docs/API.md has the operators.
      schema: {type: string, minLength: 1, pattern: *notBlank}
      example: data.pid > 100
    FilterOthers:
      name: others
      in: query
      description: Needs `person`. `omit` leaves out the entries whose subject is someone or something else, and `only` selects them. An erasure by `person` or `actor` takes such entries only with `only` or `include`.
      schema: {type: string, enum: [omit, only, include]}
    FilterPerson:
      name: person
      in: query
      description: A whole ID, name or email address in the actor, subject or payload. For any of several, separate them by newlines, or repeat the parameter.
      schema: {type: string, minLength: 1, pattern: *notBlank, maxLength: 4096}

  headers:
    ETag: {required: true, description: The value for `If-None-Match`., schema: {type: string}}
    Location: {description: "The path of the entry, or of the lookup of an event that waits.", schema: {type: string}}
    RetryAfter: {description: The seconds to wait before a retry., schema: {type: integer, minimum: 0}}

  requestBodies:
    PolicyFile:
      required: true
      content:
        text/plain:
          schema: {type: string, description: A policy file in YAML or JSON. `exonode policy schema` prints its schema.}
          example: "environment: development\nnorm: 1.2\n"
        application/octet-stream:
          schema: {type: string, format: binary}

  responses:
    Done:
      description: Done.
      content:
        application/json:
          schema: {type: object}
    NotModified:
      description: The caller's copy is current.
    BadRequest:
      description: "`malformed`, `bad_field` or `effect_range`: fix the request. `field` names the part, if it is known."
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
          example: {code: bad_field, field: limit, message: query parameter limit is "all", hint: use a number from 0 to 1000}
    Unauthenticated:
      description: "`unauthorized`: the token, certificate or signature is missing, unknown or expired."
      headers:
        WWW-Authenticate: {required: true, schema: {type: string}}
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    Forbidden:
      description: "`unauthorized`: the caller lacks a role, or is a web page of another origin."
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    NotFound:
      description: "`not_found`, or `unimplemented` if this node lacks the feature."
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    MethodNotAllowed:
      description: "`unimplemented`: use another method."
      headers:
        Allow: {required: true, schema: {type: string}}
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    BodyStalled:
      description: "`deadline_exceeded`: the body stalled. Nothing was written."
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    Conflict:
      description: "`escalated`: it needs approval, and `sequence` is the request. `conflict`, `not_comparable` or `taken`: the ID is used. For an outcome, `conflict` means that the report contradicts the chain."
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    PreconditionFailed:
      description: "`precondition`: the cluster's state forbids it. For example, a restore has replaced the entries of a page token."
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    TooLarge:
      description: "`too_large`: send less."
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    UnsupportedType:
      description: "`malformed`: the route doesn't accept the content type or encoding."
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    Unprocessable:
      description: "`unknown_kind`: register the kind. `payload_invalid`: fix `field` of the data."
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    Busy:
      description: "`queue_full`: wait, then retry. An address also gets this after many refused requests."
      headers:
        Retry-After: {$ref: '#/components/headers/RetryAfter'}
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    Unavailable:
      description: |
        - 503: `no_leader`, `unknown_outcome`, `not_ready`, `not_final` or `behind`. Retry with the same ID, also at another node.
        - 504: `deadline_exceeded`. A write may have happened: retry with the same ID.
        - 500: `internal`. Report it as a bug.
      headers:
        Retry-After: {$ref: '#/components/headers/RetryAfter'}
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Error'}
    EventsRefused:
      description: |
        The event's error, or the results of a batch whose events all failed. With 409 and the code `escalated`, the
        event needs approval: the operation must not proceed. Send it again once request `sequence` is approved.
      headers:
        Retry-After: {$ref: '#/components/headers/RetryAfter'}
      content:
        application/json:
          schema: {oneOf: [{$ref: '#/components/schemas/Error'}, {$ref: '#/components/schemas/Batch'}]}
    DeliveryRefused:
      description: The delivery's error, or its results if a record was refused. The other records are then in the chain.
      headers:
        Retry-After: {$ref: '#/components/headers/RetryAfter'}
      content:
        application/json:
          schema: {oneOf: [{$ref: '#/components/schemas/Error'}, {$ref: '#/components/schemas/Delivery'}]}
    OtlpError:
      description: A google.rpc.Status. Retry only after 503.
      headers:
        Retry-After: {$ref: '#/components/headers/RetryAfter'}
      content:
        application/json:
          schema: {$ref: '#/components/schemas/OtlpStatus'}
        application/x-protobuf: {}
    WitnessError:
      description: The witness's refusal as text, or the node's as JSON.
      content:
        text/plain:
          schema: {type: string}
        application/json:
          schema: {$ref: '#/components/schemas/Error'}

  schemas:
    Count: {type: integer, format: int64, minimum: 0}
    Position: {type: integer, format: int64, minimum: 0, maximum: 9223372036854775807}
    Time: {type: string, format: date-time}
    Hash: {type: string, pattern: '^[0-9a-f]{64}$'}
    ChainId: {type: string, pattern: '^[0-9a-f]{32}$'}
    Workspace: {type: string, pattern: '^[a-z0-9][a-z0-9._-]{0,63}$'}
    Text:
      type: string
      description: One line, without control characters or those that change the direction of text.
      pattern: "^[^\x00-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069]*$"
    OptionalText:
      type: [string, "null"]
      description: Like Text. Limits on its length count bytes of UTF-8.
      pattern: "^[^\x00-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069]*$"
    Decision: {type: string, enum: [permit, warn, escalate, deny, emergency]}

    Error:
      type: object
      required: [code, message]
      properties:
        code:
          type: string
          description: docs/API.md says what to do about each one.
          enum: [
            malformed, bad_field, unknown_kind, payload_invalid, too_large, effect_range, reserved_kind, reserved_workspace,
            conflict, not_comparable, taken, denied, escalated, queued, queue_full, no_leader, unknown_outcome, not_ready,
            not_found, redacted, behind, not_final, unauthorized, held, precondition, deadline_exceeded, canceled,
            unimplemented, internal]
        reason:
          type: string
          description: |
            Tells errors with the same code apart: credential_missing, credential_unknown, credential_expired, not_approver,
            id_token_invalid, identity_not_accepted,
            not_requester, older_rules, event_erased, event_refused, event_sealed, node_stale, rehearsal, workspace_rate,
            too_many_denials, epoch_lost, resend_later, selector_gone, senders_restoring or not_utf8. docs/API.md explains them. Later versions may add more.
        message: {type: string}
        hint: {type: string, description: What to do about it.}
        field: {type: string, description: The part of the request that is wrong.}
        sequence: {$ref: '#/components/schemas/Count', description: "The entry that the error is about, such as a request for approval or a denial."}
        retry_after_millis: {$ref: '#/components/schemas/Count'}
        payload_limit: {$ref: '#/components/schemas/Count', description: "The largest payload that the cluster accepts, if the event's was larger."}

    CloudEvent:
      type: object
      description: |
        An event of CloudEvents 1.0. Other attributes are kept as extensions. The attributes without a type never cause a
        refusal: if the entry's own field can't hold a value, it is kept as an extension too.
      required: [specversion, type, source, id]
      properties:
        specversion: {type: string, const: "1.0"}
        type: {type: string, minLength: 1, description: "The kind, in lower case. A single word, such as `OrderPlaced`, becomes `event.orderplaced`."}
        source: {$ref: '#/components/schemas/Text', minLength: 1, maxLength: 512}
        id: {$ref: '#/components/schemas/Text', minLength: 1, maxLength: 256}
        workspace: {$ref: '#/components/schemas/Workspace', description: "The default is the request's workspace, or `default`."}
        effect:
          description: Risk, fairness, privacy, novelty and security, each 0 to 1 with at most four decimal places.
          if: {type: "null"}
          else: {type: [string, object]}
          examples: ["risk=0.3,privacy=0.1", {risk: 0.3}]
        causes:
          description: The sequences of up to 64 earlier entries that led to this one.
          if: {type: "null"}
          else: {type: [string, array, integer]}
          examples: ["12,15", [12, 15]]
        subject: {description: "A text that says what the event is about, such as `order/4711`."}
        authid: {description: "A text that says who did it, such as a user's ID. It becomes the entry's `actor`. Send `authtype` with it."}
        authtype: {description: "The type of `authid`, such as `app_user`, `service_account`, `api_key` or `system`."}
        time: {description: "The event's own time, in RFC 3339."}
        priority: {description: Events with 1 overtake queued events with 0.}
        traceparent: {description: The W3C trace context.}
        datacontenttype: {description: The media type of the data. The default is `application/json`.}
        dataschema: {description: The URI of the data's schema.}
        data: {description: "The payload, which is stored byte for byte. It must fit the kind's schema, if there is one."}
        data_base64:
          description: A binary payload, instead of `data`.
          type: [string, "null"]
          pattern: '^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/][AQgw]==|[A-Za-z0-9+/]{2}[AEIMQUYcgkosw048]=)?$'
      additionalProperties: true
    PlainEvent:
      type: object
      description: An event as `exonode submit` reads it. Except for `workspace`, null counts as absent.
      required: [kind]
      properties:
        kind: {type: string, minLength: 1, description: "Words in lower case, joined by dots, such as `order.placed`."}
        id: {$ref: '#/components/schemas/OptionalText', maxLength: 256, description: "Without it, the node makes one up, and a retry adds another entry."}
        source: {$ref: '#/components/schemas/OptionalText', maxLength: 512, description: "The default is `exonode-http`."}
        workspace: {$ref: '#/components/schemas/Workspace', description: "The default is the request's workspace, or `default`."}
        subject: {$ref: '#/components/schemas/OptionalText', description: "What the event is about, such as `order/4711`."}
        actor: {description: "Who did it: a text, or a whole number."}
        time: {type: [string, "null"], description: "The event's own time, in RFC 3339."}
        data: {description: "The payload, which is stored byte for byte. It must fit the kind's schema, if there is one."}
        data_base64: {type: [string, "null"], description: "A binary payload, instead of `data`."}
        content_type: {type: [string, "null"], description: The media type of the data. The default is `application/json`.}
        data_schema: {type: [string, "null"], description: The URI of the data's schema.}
        schema_version: {type: [integer, "null"], minimum: 0, description: The version of the kind's schema.}
        effect: {description: "As in a CloudEvent, such as `risk=0.3,privacy=0.1`."}
        causes: {type: [array, "null"], maxItems: 64, items: {type: integer, minimum: 0}, description: The sequences of earlier entries that led to this one.}
        priority: {type: [integer, "null"], minimum: 0, maximum: 1, description: Events with 1 overtake queued events with 0.}
        traceparent: {type: [string, "null"], description: The W3C trace context.}
        extensions: {type: [object, "null"], description: "Further attributes: texts, 32-bit integers and booleans."}
      additionalProperties: false
    Ack:
      type: object
      description: The entry of an event that is in the chain.
      required: [sequence, hash, time]
      properties:
        sequence: {$ref: '#/components/schemas/Count'}
        hash: {$ref: '#/components/schemas/Hash'}
        time: {$ref: '#/components/schemas/Time'}
        duplicate: {type: boolean, description: An earlier request has added the event.}
        verdict: {$ref: '#/components/schemas/Verdict'}
    Submitted:
      type: object
      description: The members of Ack for one event, or those of Batch for several.
      if: {required: [results]}
      else: {required: [sequence, hash, time]}
      properties:
        sequence: {$ref: '#/components/schemas/Count'}
        hash: {$ref: '#/components/schemas/Hash'}
        time: {$ref: '#/components/schemas/Time'}
        duplicate: {type: boolean, description: An earlier request has added the event.}
        verdict: {$ref: '#/components/schemas/Verdict'}
        results: {type: array, description: "A result per event, in order.", items: {$ref: '#/components/schemas/Result'}}
    Batch:
      type: object
      required: [results]
      properties:
        results: {type: array, description: "A result per event, in order.", items: {$ref: '#/components/schemas/Result'}}
    Result:
      type: object
      description: The entry of an event, or its error.
      properties:
        sequence: {$ref: '#/components/schemas/Count'}
        hash: {$ref: '#/components/schemas/Hash'}
        time: {$ref: '#/components/schemas/Time'}
        duplicate: {type: boolean, description: An earlier request has added the event.}
        verdict: {$ref: '#/components/schemas/Verdict'}
        error: {$ref: '#/components/schemas/Error'}
    Delivery:
      type: object
      required: [results]
      properties:
        results: {type: array, description: "A result per record. With `records`, only the first that were refused or unreadable.", items: {$ref: '#/components/schemas/RecordResult'}}
        records: {$ref: '#/components/schemas/Count', description: "The number of records, if there are more than 4,096 or the sender is Fluent Bit."}
        challenge: {type: string, description: The challenge with which Slack tests a URL.}
    RecordResult:
      type: object
      description: The entry of a record, or its error.
      properties:
        sequence: {$ref: '#/components/schemas/Count'}
        hash: {$ref: '#/components/schemas/Hash'}
        time: {$ref: '#/components/schemas/Time'}
        duplicate: {type: boolean, description: An earlier delivery has added the record.}
        verdict: {$ref: '#/components/schemas/Verdict'}
        error: {$ref: '#/components/schemas/Error'}
        record: {$ref: '#/components/schemas/Count', description: "The record's number, from 1, if the results don't have all records."}
        unreadable: {type: string, description: Why the entry has the kind FAMILY.unreadable.}
    HookVerification:
      type: object
      required: [verification]
      properties:
        verification: {type: string}
    HookList:
      type: object
      required: [hooks]
      properties:
        hooks: {type: array, items: {type: string}}
        file: {type: string, description: The absolute path of `--hooks`.}
        problem: {type: string, description: Why the file's present content isn't in use.}

    OtlpRequest:
      type: object
      properties:
        resourceLogs:
          type: [array, "null"]
          items:
            anyOf:
              - {$ref: '#/components/schemas/OtlpResourceLogs'}
              - {description: A part that can't be decoded is recorded as unreadable.}
    OtlpResourceLogs:
      type: object
      description: The most used members of OTLP's ResourceLogs. The attribute `service.name` becomes the source.
      properties:
        resource: {type: object, properties: {attributes: {$ref: '#/components/schemas/OtlpAttributes'}}}
        scopeLogs:
          type: array
          items:
            type: object
            properties:
              scope: {type: object, properties: {name: {type: string}, version: {type: string}, attributes: {$ref: '#/components/schemas/OtlpAttributes'}}}
              logRecords: {type: array, items: {$ref: '#/components/schemas/OtlpRecord'}}
    OtlpRecord:
      type: object
      properties:
        eventName: {type: string, description: The kind.}
        timeUnixNano: {type: string, pattern: '^[0-9]{1,19}$'}
        severityText: {type: string}
        body: {$ref: '#/components/schemas/OtlpValue'}
        attributes: {$ref: '#/components/schemas/OtlpAttributes'}
        traceId: {type: string, pattern: '^[0-9a-fA-F]{32}$'}
        spanId: {type: string, pattern: '^[0-9a-fA-F]{16}$'}
    OtlpAttributes:
      type: array
      items: {type: object, properties: {key: {type: string}, value: {$ref: '#/components/schemas/OtlpValue'}}}
    OtlpValue:
      type: object
      description: One of stringValue, boolValue, intValue, doubleValue, bytesValue, arrayValue and kvlistValue.
      maxProperties: 1
      additionalProperties: true
    OtlpResponse:
      type: object
      properties:
        partialSuccess:
          type: object
          properties:
            rejectedLogRecords: {type: string, pattern: '^[0-9]+$'}
            errorMessage: {type: string, description: "The first refusal, or a warning if no record was rejected."}
    OtlpStatus:
      type: object
      required: [code, message]
      properties:
        code: {type: integer, description: A status code of gRPC.}
        message: {type: string}

    Call:
      type: object
      description: Workspace, source, kind, subject and session are permanent, so keep arguments out of them.
      required: [source, kind]
      properties:
        workspace: {$ref: '#/components/schemas/Workspace'}
        source: {$ref: '#/components/schemas/Text', minLength: 1, maxLength: 512}
        kind: {type: string, maxLength: 128, pattern: '^[a-z0-9][a-z0-9_-]*([.][a-z0-9][a-z0-9_-]*)+$', description: The policy must know it.}
        subject: {$ref: '#/components/schemas/OptionalText'}
        arguments: {type: [object, "null"], additionalProperties: true, description: "What the call would do. Conditions read it, and approvers see it."}
        id: {$ref: '#/components/schemas/OptionalText', maxLength: 160, description: "The name of an operation that may run only once, such as the payment of an invoice."}
        attempt: {$ref: '#/components/schemas/OptionalText', maxLength: 128, description: A random text that the caller keeps while it repeats an unanswered request.}
        context: {type: [object, "null"], additionalProperties: true, description: "It is recorded, but doesn't tell calls apart."}
        session: {$ref: '#/components/schemas/OptionalText', maxLength: 256, description: It groups an agent's calls.}
        ttl_seconds: {type: [integer, "null"], minimum: 0, maximum: 604800, description: How long the permit lasts after its approval. The default is an hour.}
        wait_seconds: {type: [integer, "null"], minimum: 0, maximum: 25, description: How long the node waits for approvers.}
      additionalProperties: false
    CallPermit:
      type: object
      required: [permit, call, expires]
      properties:
        permit: {$ref: '#/components/schemas/Count', description: The entry of the permit.}
        call: {$ref: '#/components/schemas/Count', description: The entry of the arguments.}
        request: {$ref: '#/components/schemas/Count', description: The request that people approved.}
        expires: {$ref: '#/components/schemas/Time'}
    ErasureRequest:
      type: object
      description: Set one of `selection`, `sequences` and `rest_of`.
      properties:
        selection:
          type: [object, "null"]
          additionalProperties: true
          patternProperties: {'^': {type: [string, number, array], items: {type: string}}}
          description: The filters of `GET /v1/entries`, and its parameters `from` and `to`. No value may be empty. Only `person` may be a list.
        sequences: {type: [array, "null"], items: {$ref: '#/components/schemas/Position'}, description: "If one can't be erased, none is."}
        rest_of: {type: [integer, "null"], format: int64, minimum: 0, description: "An erasure, or its request. It selects the entries that the erasure had to leave."}
        at_most: {type: [integer, "null"], description: "Refuse to erase more entries than this, such as the `to_erase` of the preview."}
        remember: {type: [boolean, "null"], description: "Let an erasure with an `at_most` of 0 remember its filters. Set it if the preview had `selector_until`."}
        reason: {type: [string, "null"], description: "Up to 1,024 bytes, which the chain keeps for ever. A preview needs none."}
      additionalProperties: false
    Erasure:
      type: object
      required: [state, chain_size, entries, erased, to_erase, kinds, stays, left]
      properties:
        verdict: {$ref: '#/components/schemas/ErasureVerdict'}
        remainders: {type: array, items: {$ref: '#/components/schemas/ErasureRemainder'}, description: "What is left, or will be."}
        search: {$ref: '#/components/schemas/ErasureSearch'}
        near_misses: {type: array, items: {type: string}, description: "In a preview, similar spellings that `person` doesn't match."}
        common_subjects: {type: array, items: {type: string}, description: "In a preview, the most frequent subjects of `search.others`."}
        name_warning: {type: string, description: Set if the reason has a part of a searched name.}
        state: {type: string, enum: [preview, waiting, refused, running, done], description: "After `done`, nodes may still be deleting bytes."}
        request: {$ref: '#/components/schemas/Count', description: The request for approval.}
        sequence: {$ref: '#/components/schemas/Count', description: The `chain.erase` entry.}
        reason: {type: string}
        problem: {type: string, description: Why an erasure that is running can't go on for now.}
        chain_size: {$ref: '#/components/schemas/Count', description: "To erase exactly what a preview showed, pass it as the selection's `to`."}
        entries: {$ref: '#/components/schemas/Count', description: "All entries, with their requests and calls."}
        erased: {$ref: '#/components/schemas/Count'}
        to_erase: {$ref: '#/components/schemas/Count'}
        kinds: {type: array, items: {$ref: '#/components/schemas/ErasureKind'}}
        stays: {type: array, items: {$ref: '#/components/schemas/ErasureNote'}, description: What headers keep of the events.}
        left: {type: array, items: {$ref: '#/components/schemas/ErasureNote'}, description: "The payloads that remain, and why."}
        selector_until: {type: string, format: date-time, description: "Set in the days after a recovery. Until then, matching events that senders restore are recorded without their payloads and names."}
        reason_is_private: {type: boolean, description: The redactions have a fixed text instead of the reason.}
        erasable_names: {type: boolean, description: A policy of the chain has made actors and subjects erasable.}
        kept_names: {$ref: '#/components/schemas/Count', description: "With erasable_names, the entries whose actor or subject stays anyway."}
        own: {$ref: '#/components/schemas/Count', description: "The cluster's own entries that match, such as denials. They stay."}
        retained: {type: array, items: {$ref: '#/components/schemas/ErasureNote'}, description: How long the policy would keep the entries to erase.}
        undecided: {$ref: '#/components/schemas/Count', description: The entries that `where` couldn't decide. They aren't erased.}
        hints: {type: array, items: {type: string}, description: Why the selection may not be what was meant.}
        rest: {$ref: '#/components/schemas/Count', description: "The entries that it had to leave, and that `rest_of` can erase now."}
        first_erased: {$ref: '#/components/schemas/Count'}
        last_redaction: {$ref: '#/components/schemas/Count', description: "Ask the RPC GetPurge about this entry. If an erasure by erasable names is repeated, it is the newest redaction of all."}
        later: {$ref: '#/components/schemas/Count', description: The erased entries that were redacted after this erasure had ended.}
        own_redaction: {$ref: '#/components/schemas/Count', description: The newest redaction of the other erased entries.}
        redacted: {$ref: '#/components/schemas/Time', description: "The time of `own_redaction`. After `done`, it never changes."}
    ErasureList:
      type: object
      required: [erasures]
      properties:
        erasures: {type: array, items: {$ref: '#/components/schemas/ErasureSummary'}}
        next: {$ref: '#/components/schemas/Count', description: Pass it as `to` for the next page. The last page has none.}
    ErasureSummary:
      type: object
      required: [state, reason, time, entries, remaining]
      properties:
        verdict: {$ref: '#/components/schemas/ErasureVerdict', description: "Absent after the first page, and if it would have taken long. The report has it."}
        state: {type: string, enum: [waiting, running, done]}
        request: {$ref: '#/components/schemas/Count', description: The request for approval.}
        sequence: {$ref: '#/components/schemas/Count', description: The `chain.erase` entry.}
        reason: {type: string}
        time: {$ref: '#/components/schemas/Time', description: "The time of that entry, or of the request while it waits."}
        entries: {$ref: '#/components/schemas/Count'}
        remaining: {$ref: '#/components/schemas/Count', description: "After `done`, the entries that still aren't redacted."}
    Names:
      type: object
      required: [names]
      properties:
        names: {type: array, items: {type: string}}
    ErasureKind:
      type: object
      description: The entries that the caller may not read have only a count.
      required: [count]
      properties:
        workspace: {type: string}
        kind: {type: string}
        count: {$ref: '#/components/schemas/Count'}
        first: {$ref: '#/components/schemas/Time'}
        last: {$ref: '#/components/schemas/Time'}
        first_happened: {$ref: '#/components/schemas/Time', description: The earliest of the events' own times.}
        last_happened: {$ref: '#/components/schemas/Time'}
        erased: {$ref: '#/components/schemas/Count'}
    ErasureVerdict:
      type: object
      description: What an erasure has achieved so far. A refused request has none, and nor has a preview with entries to erase.
      required: [outcome, title, summary]
      properties:
        outcome: {type: string, enum: [pending, done, something_left]}
        title: {type: string}
        summary: {type: string}
        deleted: {$ref: '#/components/schemas/Time', description: "When the last member had deleted the payloads, if that is known."}
        confirmed_in: {$ref: '#/components/schemas/Position', description: The entry that has recorded the members' confirmation.}
        backups_until: {$ref: '#/components/schemas/Time', description: "When the last reported backup with the payloads is due for deletion, if that is known."}
        backups: {type: string}
    ErasureRemainder:
      type: object
      required: [code, text]
      properties:
        code: {type: string, description: RECORDS.md lists the codes.}
        count: {$ref: '#/components/schemas/Count'}
        text: {type: string}
    ErasureSearch:
      type: object
      description: What the search for the entries found out.
      properties:
        others: {$ref: '#/components/schemas/Count', description: The selected entries with a payload whose subject isn't the searched person.}
        other_subjects: {$ref: '#/components/schemas/Count', description: Their different subjects.}
        omitted: {$ref: '#/components/schemas/Count', description: The entries that name the person and have a payload but that other filters left out.}
        undecided: {$ref: '#/components/schemas/Count'}
        near_misses: {$ref: '#/components/schemas/Count', description: The similar spellings that weren't matched.}
        in_headers: {$ref: '#/components/schemas/Count', description: "The entries with a part of a searched name in a field that stays, apart from the actor and the subject."}
        in_fields: {type: string, description: "Those fields, in words."}
        partial: {type: boolean, description: "Not all entries that could name the person were searched, so `omitted` may be too low."}
        in_reason: {type: integer, minimum: 0, maximum: 1, description: 1 if the erasure's reason has a part of the name.}
    ErasureConfirmation:
      type: object
      required: [html]
      properties:
        html: {type: string, description: A whole page that loads nothing else.}
    ErasureNote:
      type: object
      required: [text, count, sequences]
      properties:
        text: {type: string}
        count: {$ref: '#/components/schemas/Count'}
        sequences: {type: array, items: {$ref: '#/components/schemas/Count'}, description: The first 100 of the entries.}
    CallReport:
      type: object
      required: [outcome]
      properties:
        outcome: {type: string, enum: [succeeded, failed, unknown, not-run], description: "`not-run` gives the permit back, and records no event of the call's kind."}
        result: {type: [object, "null"], additionalProperties: true, description: Up to 8 KiB. The event gets its members.}
      additionalProperties: false
    CallReported:
      type: object
      required: [sequence]
      properties:
        sequence: {$ref: '#/components/schemas/Count'}
        duplicate: {type: boolean}
    PermitList:
      type: object
      required: [permits]
      properties:
        permits: {type: array, items: {$ref: '#/components/schemas/OpenPermit'}}
        partial: {type: boolean, description: The caller's rights may hide permits.}
    OpenPermit:
      type: object
      required: [sequence, principal, workspace, kind, expires, dangling]
      properties:
        sequence: {$ref: '#/components/schemas/Count'}
        principal: {type: string}
        workspace: {type: string}
        kind: {type: string}
        subject: {type: string}
        expires: {$ref: '#/components/schemas/Time'}
        dangling: {type: boolean, description: The permit has expired without an outcome.}
        emergency: {type: boolean}

    Page:
      type: object
      required: [entries, chain_size, scanned, total]
      properties:
        entries: {type: array, items: {$ref: '#/components/schemas/Entry'}}
        columns: {type: array, items: {type: string}, description: "The headings of `exonode list -o csv`, if `rows` is set."}
        rows: {type: array, items: {type: array, items: {type: string}}, description: "That command's cells for each entry, if `rows` is set."}
        next_page_token: {type: string, description: Absent on the last page.}
        chain_size: {$ref: '#/components/schemas/Count', description: The chain's size at the first page. All pages show that chain.}
        scanned: {$ref: '#/components/schemas/Count', description: How many of `total` entries have been searched.}
        total: {$ref: '#/components/schemas/Count'}
        partial: {type: boolean, description: The caller's rights may have narrowed the list.}
        notice: {type: string, description: "Advice for people, if the rest of a search in payloads will take long."}
        undecided: {$ref: '#/components/schemas/Count', description: Entries that this response leaves out because the filters couldn't decide them.}
        hints: {type: array, items: {type: string}, description: "Why entries are undecided, or why a filter may not mean what was intended."}
    CallPage:
      type: object
      required: [calls, chain_size]
      properties:
        calls: {type: array, items: {$ref: '#/components/schemas/ListedCall'}}
        next_page_token: {type: string, description: Absent on the last page.}
        chain_size: {$ref: '#/components/schemas/Count', description: The chain's size at the first page.}
        partial: {type: boolean, description: The caller's rights may have narrowed the list.}
    ListedCall:
      type: object
      description: A guarded call. `verdict`, `decisions` and `outcome` are absent if the caller may not see them.
      required: [sequence, time, principal, workspace, source, kind, summary]
      properties:
        sequence: {$ref: '#/components/schemas/Count', description: The entry with the arguments.}
        time: {type: string, format: date-time}
        principal: {type: string}
        session: {type: string}
        workspace: {type: string}
        source: {type: string}
        kind: {type: string}
        subject: {type: string}
        summary: {type: string, description: "The command, or the amount and other arguments. A long one is shortened, and says so."}
        redacted: {type: boolean}
        expired: {type: boolean}
        lost: {$ref: '#/components/schemas/Count', description: The entry that records the loss of the arguments.}
        verdict: {$ref: '#/components/schemas/CallVerdict'}
        decisions: {type: array, items: {$ref: '#/components/schemas/CallDecision'}}
        outcome: {$ref: '#/components/schemas/CallState'}
    CallVerdict:
      type: object
      required: [sequence, decision]
      properties:
        sequence: {$ref: '#/components/schemas/Count', description: "The permit, the denial, or the request for approval."}
        decision: {type: string, enum: [permit, warn, escalate, deny, emergency]}
        reasons: {type: array, items: {type: string}, description: "Why the call wasn't simply permitted, for people."}
    CallDecision:
      type: object
      required: [sequence, time, principal, approved]
      properties:
        sequence: {$ref: '#/components/schemas/Count'}
        time: {type: string, format: date-time}
        principal: {type: string}
        approved: {type: boolean}
        reason: {type: string}
    CallState:
      type: object
      required: [state, text, sequence, time]
      properties:
        state:
          type: string
          enum: [waiting, approved, started, succeeded, failed, unknown, reported, unreported, not-run, expired, denied, rejected, vetoed, withdrawn]
        text: {type: string, description: "The same for people, such as `failed with exit status 2`."}
        sequence: {$ref: '#/components/schemas/Count', description: The entry that says so.}
        time: {type: string, format: date-time}
    SessionPage:
      type: object
      required: [sessions, chain_size]
      properties:
        sessions: {type: array, items: {$ref: '#/components/schemas/Session'}}
        next_page_token: {type: string, description: Absent on the last page.}
        chain_size: {$ref: '#/components/schemas/Count', description: The chain's size at the first page.}
        partial: {type: boolean, description: The caller's rights may have narrowed the list.}
    Session:
      type: object
      description: A session's calls on one page.
      required: [session, principal, workspace, source, calls, waiting, first, last, last_time]
      properties:
        session: {type: string}
        principal: {type: string}
        workspace: {type: string, description: That of the newest call.}
        source: {type: string, description: That of the newest call.}
        calls: {$ref: '#/components/schemas/Count'}
        waiting: {$ref: '#/components/schemas/Count', description: "The calls that wait for approval, as far as the caller may see."}
        first: {$ref: '#/components/schemas/Count', description: The oldest call's entry.}
        last: {$ref: '#/components/schemas/Count', description: The newest call's entry.}
        last_time: {type: string, format: date-time}
    Lookup:
      type: object
      required: [state, entry]
      properties:
        state:
          type: string
          enum: [sealed, denied, pending, closed]
          description: The event is in the chain, was denied, waits for approval, or its request was rejected or has expired.
        entry: {$ref: '#/components/schemas/Entry', description: "The event's entry, or the governance entry that decided about it."}
    Histogram:
      type: object
      required: [interval_seconds, buckets, from, to, chain_size, complete]
      properties:
        interval_seconds: {type: integer, minimum: 1, description: The length of each bucket. The node chooses it so that 72 buckets cover the matches.}
        buckets: {type: array, description: "The buckets with matches, oldest first.", items: {$ref: '#/components/schemas/Bucket'}}
        others: {$ref: '#/components/schemas/Count', description: The matches of `person` whose subject is someone or something else.}
        other_subjects: {type: array, maxItems: 50, items: {$ref: '#/components/schemas/NameCount'}, description: "The most frequent subjects of `others`, except where the person is the actor. One may be the person's own ID."}
        near_misses: {type: array, maxItems: 20, items: {$ref: '#/components/schemas/NameCount'}, description: "Spellings that `person` doesn't match, but that may mean the same person."}
        top: {$ref: '#/components/schemas/Top'}
        from: {$ref: '#/components/schemas/Count', description: The first sequence that was searched.}
        to: {$ref: '#/components/schemas/Count', description: The sequence after the last one that was searched.}
        chain_size: {$ref: '#/components/schemas/Count'}
        complete: {type: boolean, description: The whole range was searched.}
        partial: {type: boolean, description: The caller's rights may have narrowed the counts.}
        notice: {type: string, description: "Advice for people, if the rest of a search in payloads will take long."}
        undecided: {$ref: '#/components/schemas/Count', description: Entries that this response leaves out because the filters couldn't decide them.}
        hints: {type: array, items: {type: string}, description: "Why entries are undecided, or why a filter may not mean what was intended."}
    Bucket:
      type: object
      required: [start, count]
      properties:
        start: {$ref: '#/components/schemas/Time'}
        count: {$ref: '#/components/schemas/Count'}
    Top:
      type: object
      description: The most frequent names among a histogram's matches, most first.
      required: [kinds, workspaces, complete]
      properties:
        kinds: {type: array, maxItems: 50, items: {$ref: '#/components/schemas/NameCount'}}
        workspaces: {type: array, maxItems: 50, items: {$ref: '#/components/schemas/NameCount'}}
        actors: {type: array, maxItems: 50, items: {$ref: '#/components/schemas/NameCount'}, description: An empty name counts the matches without an actor.}
        complete: {type: boolean, description: "If it is false, these counts cover only the newest of the response's matches."}
    NameCount:
      type: object
      required: [name, count]
      properties:
        name: {type: string}
        count: {$ref: '#/components/schemas/Count'}
    WatchEvent:
      type: object
      description: A server-sent event.
      properties:
        id: {type: string, description: The value for `Last-Event-ID`.}
        event: {type: string, enum: [message, error]}
        data:
          type: string
          description: An entry, or the error that ends the stream.
          contentMediaType: application/json
          contentSchema: {oneOf: [{$ref: '#/components/schemas/Entry'}, {$ref: '#/components/schemas/Error'}]}
    Entry:
      type: object
      required: [sequence, hash, time, workspace, source, id, kind, principal, payload, extra]
      properties:
        sequence: {$ref: '#/components/schemas/Count'}
        hash: {$ref: '#/components/schemas/Hash'}
        time: {$ref: '#/components/schemas/Time', description: When the cluster sealed the entry.}
        workspace: {type: string}
        source: {type: string}
        id: {type: string}
        kind: {type: string}
        subject: {type: string}
        actor: {type: string, description: "Who the sender says did it: the text of the event's attribute `authid`."}
        principal: {type: string, description: Who submitted the event. The cluster has checked this.}
        payload: {$ref: '#/components/schemas/Payload'}
        beside: {$ref: '#/components/schemas/Data', description: The payload of the event that a request for approval holds back.}
        verdict: {$ref: '#/components/schemas/Verdict'}
        causes: {type: array, description: The entries that led to this one., items: {$ref: '#/components/schemas/Count'}}
        extra: {$ref: '#/components/schemas/Extra'}
      examples:
        - sequence: 12
          hash: 0a918933ed2d8737eaa3dd86a52f76ae560ea6ade1447fd8cf391046dc864985
          time: "2026-01-02T03:04:05.000000006Z"
          workspace: default
          source: /shop
          id: 4711-paid
          kind: order.paid
          subject: order/4711
          principal: shop
          payload:
            data: {total: 120}
            content_type: application/json
            size: 13
            envelope_hash: 6edfab083623f48650103e82fc9d0b12b6eb604e347e25b988a7398ec32bd42c
          extra:
            previous: b49ce2b7cfbd4f806ee47fb89824cb18e9fa5766995796456ac93cc54c03453f
            chain: fa621481658254866550aaf086614001
            epoch: 110000
            format: 1
    Data:
      type: object
      properties:
        data: {description: The payload if it is JSON. Other text is a string.}
        data_base64: {type: string, contentEncoding: base64, description: The payload if it is neither.}
    Payload:
      type: object
      required: [size, envelope_hash]
      properties:
        data: {description: The payload if it is JSON. Other text is a string.}
        data_base64: {type: string, contentEncoding: base64, description: The payload if it is neither.}
        content_type: {type: string}
        data_schema: {type: string}
        size: {$ref: '#/components/schemas/Count', description: In bytes.}
        redacted: {type: boolean, description: The payload was deleted.}
        expired: {type: boolean, description: The payload was deleted because its retention period is over.}
        lost: {$ref: '#/components/schemas/Count', description: "The payload is lost for good, as this entry records. It was not deleted."}
        envelope_hash: {$ref: '#/components/schemas/Hash'}
    Extra:
      type: object
      description: The other fields of an entry's header. docs/FORMAT.md explains them.
      required: [previous, chain, epoch, format]
      properties:
        previous: {$ref: '#/components/schemas/Hash'}
        chain: {$ref: '#/components/schemas/ChainId'}
        epoch: {$ref: '#/components/schemas/Count'}
        format: {$ref: '#/components/schemas/Count'}
        schema_version: {$ref: '#/components/schemas/Count'}
        credential: {type: string}
        on_behalf_of: {type: string}
        priority: {$ref: '#/components/schemas/Count'}
        client_time: {type: string, description: "The event's own time in RFC 3339, or the text that was sent if it isn't a usable time."}
        traceparent: {type: string}
        extensions: {type: object, additionalProperties: true, patternProperties: {'^': {type: [string, integer, boolean]}}}
        client_key_id: {type: string}
        sealing_node: {type: string}
        attestation: {type: string}
        raft_index: {$ref: '#/components/schemas/Count'}
    Verdict:
      type: object
      description: A gate's decision.
      required: [gate, decision, effective, revision, policy_hash]
      properties:
        gate: {type: string}
        decision: {$ref: '#/components/schemas/Decision'}
        reasons: {type: array, items: {type: string}}
        effective: {$ref: '#/components/schemas/Effect'}
        declared: {$ref: '#/components/schemas/Effect'}
        revision: {$ref: '#/components/schemas/Count', description: The revision of the governance state.}
        policy_hash: {$ref: '#/components/schemas/Hash'}
        profile: {type: string}
        rules: {type: array, description: The rules that fired or failed., items: {$ref: '#/components/schemas/Rule'}}
        counts: {type: object, description: The rates that rules read., additionalProperties: {$ref: '#/components/schemas/Count'}}
        request: {$ref: '#/components/schemas/Count', description: The request that let the event through.}
        permit: {$ref: '#/components/schemas/Count', description: The permit that let the event through.}
        emergency: {$ref: '#/components/schemas/Count', description: The emergency that let the event through.}
        facts: {type: object, description: The payload's fields that the verdict keeps. Unknown ones are null., additionalProperties: true}
        results: {type: object, description: "The results of the policy's conditions, by their hashes. Unknown ones are null.", additionalProperties: {type: [boolean, "null"]}}
    Rule:
      type: object
      required: [id, severity]
      properties:
        id: {type: string}
        severity: {type: string}
        failed: {type: boolean}
    Effect:
      type: object
      required: [risk, fairness, privacy, novelty, security]
      properties:
        risk: {type: number, minimum: 0, maximum: 1}
        fairness: {type: number, minimum: 0, maximum: 1}
        privacy: {type: number, minimum: 0, maximum: 1}
        novelty: {type: number, minimum: 0, maximum: 1}
        security: {type: number, minimum: 0, maximum: 1}
    Head:
      type: object
      required: [size, hash, root, chain, epoch]
      properties:
        size: {$ref: '#/components/schemas/Count', description: The number of entries.}
        hash: {$ref: '#/components/schemas/Hash', description: The hash of the newest entry.}
        time: {$ref: '#/components/schemas/Time'}
        root: {$ref: '#/components/schemas/Hash', description: The root of the Merkle tree.}
        chain: {$ref: '#/components/schemas/ChainId'}
        epoch: {$ref: '#/components/schemas/Count', description: It changes with a restore or recovery.}

    DeletionRequest:
      type: object
      properties:
        policy: {type: [string, "null"], description: "A policy file, or the canonical form."}
        release: {type: [string, "null"], description: "The ID of a legal hold."}
        loss: {type: [array, "null"], items: {$ref: '#/components/schemas/LostRange'}}
        resume: {type: [boolean, "null"], description: "Resume expiry after a pause."}
        request: {type: [integer, "null"], minimum: 0, description: "A pending request for one of these changes."}
      additionalProperties: false
    LostRange:
      type: [object, "null"]
      properties:
        first: {type: [integer, "null"], minimum: 0, default: 0}
        last: {type: [integer, "null"], minimum: 0, default: 0}
        headers: {type: [boolean, "null"]}
        entry: {type: [integer, "null"], minimum: 0, description: "Ignored."}
      additionalProperties: false
    Deletion:
      type: object
      required: [summary, chain_size, time, periods, kinds, notes, warnings, offers, payloads, later, held, needed, old]
      properties:
        summary: {type: string}
        unaffected: {type: boolean, description: "The amendment changes no period."}
        chain_size: {$ref: '#/components/schemas/Count'}
        time: {$ref: '#/components/schemas/Time'}
        payloads: {$ref: '#/components/schemas/Count', description: "Deleted at once."}
        later: {$ref: '#/components/schemas/Count', description: "Deleted when their period ends."}
        next: {$ref: '#/components/schemas/Time', description: "When the first of those expires."}
        held: {$ref: '#/components/schemas/Count', description: "Kept by a legal hold."}
        needed: {$ref: '#/components/schemas/Count', description: "Kept for an open request, call or review."}
        old: {$ref: '#/components/schemas/Count', description: "Kept although the event is older than the period."}
        periods: {type: array, items: {$ref: '#/components/schemas/RetentionPeriod'}}
        kinds: {type: array, items: {$ref: '#/components/schemas/ErasureKind'}}
        notes: {type: array, items: {type: string}}
        warnings: {type: array, items: {type: string}}
        offers: {type: array, items: {$ref: '#/components/schemas/ErasureOffer'}}
    ErasureOffer:
      type: object
      required: [text, erasure]
      properties:
        text: {type: string}
        erasure: {$ref: '#/components/schemas/ErasureRequest'}
    Retention:
      type: object
      required: [chain_size, time, periods, notes, offers]
      properties:
        chain_size: {$ref: '#/components/schemas/Count'}
        time: {$ref: '#/components/schemas/Time'}
        periods: {type: array, items: {$ref: '#/components/schemas/RetentionPeriod'}}
        paused: {type: boolean, description: "Nothing expires until an operator resumes expiry."}
        restricted: {type: boolean, description: "The caller may not read every event."}
        notes: {type: array, items: {type: string}}
        offers: {type: array, items: {$ref: '#/components/schemas/ErasureOffer'}}
    RetentionPeriod:
      type: object
      required: [what, for, seconds, payloads, later, held, needed, old]
      properties:
        what: {type: string}
        for: {type: string, description: "The period in words."}
        seconds: {$ref: '#/components/schemas/Count', description: "0 means for ever."}
        payloads: {$ref: '#/components/schemas/Count', description: "Deleted at once."}
        later: {$ref: '#/components/schemas/Count', description: "Deleted when their period ends."}
        next: {$ref: '#/components/schemas/Time', description: "When the first of those expires."}
        held: {$ref: '#/components/schemas/Count', description: "Kept by a legal hold."}
        needed: {$ref: '#/components/schemas/Count', description: "Kept for an open request, call or review."}
        old: {$ref: '#/components/schemas/Count', description: "Kept although the event is older than the period."}
    EntryRetention:
      type: object
      required: [summary, holds]
      properties:
        summary: {type: string}
        gone: {type: boolean, description: "The payload was erased, has expired or is lost."}
        permanent: {type: boolean, description: "It is one of the cluster's own entries."}
        holds: {type: array, items: {type: string}}
        for: {type: string, description: "The period in words, unless it is for ever."}
        expires: {$ref: '#/components/schemas/Time', description: "The end of the period. A hold keeps the payload longer."}
    RetainRequest:
      type: object
      required: [what]
      properties:
        what: {type: string, description: "A kind, a family or `*`. A workspace and a slash may come first."}
        for: {type: [string, "null"], description: "A period such as `7 years`, or `forever`."}
        remove: {type: [boolean, "null"]}
        policy: {type: [string, "null"], description: "An earlier draft to change, instead of the policy in force."}
      additionalProperties: false
    RetainDraft:
      type: object
      required: [policy, canonical, from_revision]
      properties:
        policy: {type: string, description: "The policy as a file in YAML."}
        canonical: {type: string}
        from_revision: {$ref: '#/components/schemas/Count'}
        for: {type: string, description: "The period in words."}
        warning: {type: string, description: "Set if the period is probably a mistake."}
    Policy:
      type: object
      required: [revision, sequence, hash, document, policy, built_in, gates]
      properties:
        revision: {$ref: '#/components/schemas/Count'}
        sequence: {$ref: '#/components/schemas/Count', description: The entry with which the policy took effect.}
        time: {$ref: '#/components/schemas/Time', description: Absent if that entry is lost.}
        hash: {$ref: '#/components/schemas/Hash'}
        document: {type: string, description: The policy as a file in YAML.}
        policy: {type: object, additionalProperties: true, description: "The canonical form, which docs/FORMAT.md describes."}
        periods: {type: object, additionalProperties: {type: string}, description: "The retention periods in words, by what they select."}
        built_in: {type: object, additionalProperties: true, description: "The built-in policy of its environment, in the same form."}
        gates: {type: array, items: {$ref: '#/components/schemas/Gate'}}
        operations: {type: array, items: {$ref: '#/components/schemas/Operation'}}
        gaps: {type: array, items: {$ref: '#/components/schemas/PolicyGap'}}
    Operation:
      type: object
      description: What the policy makes of an operation of the API that changes something.
      required: [action]
      properties:
        action: {type: string}
        name: {type: string, description: The kind by which a policy protects it.}
        reason: {type: string, description: Why no policy can protect it.}
        cases: {type: array, items: {$ref: '#/components/schemas/Case'}}
        guarded: {type: boolean, description: The operator repeats the call once it is approved.}
    PolicyGap:
      type: object
      description: An item of the policy that doesn't do what it says.
      required: [name, problem, remedy]
      properties:
        name: {type: string, description: The kind that the item names.}
        problem: {type: string}
        remedy: {type: string}
    Gate:
      type: object
      required: [name, purpose, scores, kinds]
      properties:
        name: {type: string}
        purpose: {type: string}
        scores: {type: array, items: {$ref: '#/components/schemas/Score'}}
        overridden: {type: boolean, description: An override changes the thresholds.}
        at_least: {$ref: '#/components/schemas/Decision', description: The mildest decision that overrides allow.}
        protect_items: {type: array, items: {type: string}, description: Those reasons in the cases that only name an item of the protect list.}
        kinds: {type: array, items: {$ref: '#/components/schemas/GatedKind'}}
    Score:
      type: object
      description: A dimension of an effect, or its norm, with the thresholds for approval and denial.
      required: [name, value, elevate]
      properties:
        name: {type: string}
        value: {type: number}
        elevate: {type: number}
        reject: {type: number}
    GatedKind:
      type: object
      required: [kind, cases]
      properties:
        kind: {type: string}
        cases: {type: array, items: {$ref: '#/components/schemas/Case'}}
    Case:
      type: object
      description: What becomes of some events of a kind.
      required: [decision]
      properties:
        when: {type: string, description: Which events. It is absent for all of them.}
        decision: {type: string, description: "The verdict's decision, or `refuse` if the event gets no verdict."}
        asks: {type: array, description: Who must approve., items: {type: string}}
        why: {type: array, items: {type: string}}
    Explanation:
      type: object
      required: [workspace, kind, gate, decision, scores, policy_revision, policy_sequence]
      properties:
        workspace: {type: string}
        kind: {type: string}
        gate: {type: string}
        decision: {$ref: '#/components/schemas/Decision'}
        reasons: {type: array, items: {type: string}}
        why: {type: string, description: The reasons in words.}
        request: {$ref: '#/components/schemas/Count', description: The request that let the event through.}
        permit: {$ref: '#/components/schemas/Count', description: The permit that let the event through.}
        emergency: {$ref: '#/components/schemas/Count', description: The emergency that let the event through.}
        scores: {type: array, items: {$ref: '#/components/schemas/Score'}}
        overridden: {type: boolean, description: An override changes the thresholds.}
        at_least: {$ref: '#/components/schemas/Decision', description: The mildest decision that overrides allow.}
        rules: {type: array, description: The rules that fired or failed., items: {$ref: '#/components/schemas/ExplainedRule'}}
        protect: {type: array, description: The items that select the event., items: {$ref: '#/components/schemas/ProtectItem'}}
        facts: {type: object, description: "The fields that the policy read, as JSON text, or empty if unknown.", additionalProperties: {type: string}}
        counts: {type: object, description: The rates that rules read., additionalProperties: {$ref: '#/components/schemas/Count'}}
        policy_revision: {$ref: '#/components/schemas/Count'}
        policy_sequence: {$ref: '#/components/schemas/Count'}
    ExplainedRule:
      type: object
      required: [id, severity, when]
      properties:
        id: {type: string}
        severity: {type: string, description: "`shadow` if the rule decided nothing."}
        when: {type: string}
        failed: {type: boolean}
    ProtectItem:
      type: object
      required: [what, needs, applies]
      properties:
        what: {type: string}
        if: {type: string}
        description: {type: string, description: The policy's own words for the item.}
        needs: {type: string, description: "Who must approve, such as `2 approvals by finance`."}
        deny: {type: string, description: The message of an item that denies.}
        applies: {type: string, enum: ["yes", "no", unknown], description: The condition's result. An item also applies if it is unknown.}
    PolicyCheck:
      type: object
      required: [ok, from_revision]
      properties:
        ok: {type: boolean}
        problems: {type: array, items: {$ref: '#/components/schemas/PolicyProblem'}}
        doubts: {type: array, description: Parts that are valid but may be mistakes., items: {$ref: '#/components/schemas/PolicyProblem'}}
        notes: {type: array, description: "What one person can do alone, and what leaves no entry.", items: {type: string}}
        canonical: {type: string, description: The policy for the RPC `Amend`.}
        hash: {$ref: '#/components/schemas/Hash'}
        from_revision: {$ref: '#/components/schemas/Count', description: The revision of the policy in force.}
        differences: {type: array, items: {$ref: '#/components/schemas/PolicyDifference'}}
    PolicyProblem:
      type: object
      required: [text]
      properties:
        line: {type: integer, minimum: 1}
        path: {type: string, description: "The field, such as `overrides[2].norm`."}
        text: {type: string}
    PolicyDifference:
      type: object
      required: [path]
      properties:
        path: {type: string}
        from: {type: string}
        to: {type: string}
        from_words: {type: string, description: "For a retention period, `from` in words, such as `3 months`."}
        to_words: {type: string, description: "For a retention period, `to` in words. If `erasable_names` is removed, what that means."}
    TrialLine:
      type: object
      description: The entries from `from` up to `next` have been compared. The last line has a result or an error.
      required: [from, next, to]
      properties:
        from: {$ref: '#/components/schemas/Count'}
        next: {$ref: '#/components/schemas/Count'}
        to: {$ref: '#/components/schemas/Count'}
        result: {$ref: '#/components/schemas/TrialResult'}
        error: {type: string}
    TrialResult:
      type: object
      required: [verdicts, differ, changes]
      properties:
        since: {$ref: '#/components/schemas/Time', description: The time of the first entry that was read.}
        restricted: {type: boolean, description: The caller may not read every entry.}
        verdicts: {$ref: '#/components/schemas/Count'}
        differ: {$ref: '#/components/schemas/Count'}
        changes: {type: array, maxItems: 100, items: {$ref: '#/components/schemas/TrialChange'}}
    TrialChange:
      type: object
      description: A group of verdicts that would differ.
      required: [gate, kind, was, would, count, examples]
      properties:
        gate: {type: string}
        kind: {type: string}
        was: {type: string}
        would: {type: string}
        needed: {type: string, description: Who had to approve.}
        needs: {type: string, description: Who would have to approve.}
        count: {$ref: '#/components/schemas/Count'}
        examples: {type: array, description: The first sequences., items: {$ref: '#/components/schemas/Count'}}
        why: {type: string}

    Status:
      type: object
      required: [node_id, version, phase, ready, state, term, commit_index, applied_index, head, queue_length, members]
      properties:
        node_id: {type: string}
        version: {type: string}
        phase: {type: string, description: The phase of the node's start.}
        ready: {type: boolean}
        not_ready: {type: string, description: What the node waits for.}
        state: {type: string, description: "The state in Raft: Leader, Follower, Candidate or Shutdown."}
        leader: {type: string, description: "The leader's node ID, if it is known."}
        term: {$ref: '#/components/schemas/Count'}
        commit_index: {$ref: '#/components/schemas/Count'}
        applied_index: {$ref: '#/components/schemas/Count'}
        head: {$ref: '#/components/schemas/Head'}
        queue_length: {$ref: '#/components/schemas/Count', description: The events that wait to be committed.}
        started: {$ref: '#/components/schemas/Time'}
        members: {type: array, items: {$ref: '#/components/schemas/Member'}}
        storage: {$ref: '#/components/schemas/Storage'}
        limited: {type: boolean, description: "All of the caller's roles have a scope. Members that failover doesn't need are empty, 0 or absent."}
    Member:
      type: object
      required: [node_id, suffrage, leader]
      properties:
        node_id: {type: string}
        name: {type: string}
        peer_addr: {type: string}
        api_addr: {type: string}
        suffrage: {type: string, enum: [voter, nonvoter, none]}
        standby: {type: boolean, description: The member is a non-voter that only an operator promotes.}
        gossip: {type: string, enum: [alive, suspect, dead, left, unknown]}
        leader: {type: boolean}
        version: {type: string}
    Storage:
      type: object
      description: The state of a node's files and disk.
      required: [at, started, scrubbing, unrepaired, repairs, disk_free_bytes, disk_size_bytes]
      properties:
        at: {$ref: '#/components/schemas/Time', description: When the node made this report.}
        started: {$ref: '#/components/schemas/Time', description: When the node started.}
        scrubbing: {type: boolean, description: The node is checking all its files.}
        scrub_done: {$ref: '#/components/schemas/Count'}
        scrub_total: {$ref: '#/components/schemas/Count'}
        scrub_began: {$ref: '#/components/schemas/Time', description: The start of the last complete scrub.}
        scrub_ended: {$ref: '#/components/schemas/Time'}
        scrub_archived: {$ref: '#/components/schemas/Count', description: The entries in the archive that the last complete scrub has read.}
        scrub_skipped: {$ref: '#/components/schemas/Count', description: The entries in the archive that it has skipped.}
        unrepaired: {$ref: '#/components/schemas/Count', description: The damaged entries that no peer has supplied yet.}
        first_unrepaired: {$ref: '#/components/schemas/Count'}
        repairs: {$ref: '#/components/schemas/Count', description: The repairs since the node started.}
        last_repair: {type: string}
        last_repair_at: {$ref: '#/components/schemas/Time'}
        rejoining: {type: boolean, description: "The node has set its damaged state aside, and hasn't caught up yet."}
        forked: {type: string, description: How the node's chain differs from a final checkpoint or from its leader's.}
        disk_free_bytes: {$ref: '#/components/schemas/Count'}
        disk_size_bytes: {$ref: '#/components/schemas/Count', description: 0 if it is unknown.}
        disk_full_seconds: {type: integer, format: int64, description: The time until the disk is full at the current rate.}
        ephemeral: {type: string, description: "Where the data directory is, if it won't outlast a restart or its container."}
        memory_limit_bytes: {$ref: '#/components/schemas/Count', description: "The memory limit of the node's cgroup, if there is one."}
        unindexed: {$ref: '#/components/schemas/Count', description: The entries that the search index has yet to reach.}
        usage: {$ref: '#/components/schemas/DiskUsage'}
        copies: {type: array, description: The hosts that the node has recently found to use another's identity., items: {$ref: '#/components/schemas/Copy'}}
        refusals: {type: array, description: The processes with a member's identity that the node refuses., items: {$ref: '#/components/schemas/RefusedProcess'}}
        bar: {$ref: '#/components/schemas/Bar'}
        reverted_at: {type: string, format: date-time, description: 'When the node set its state aside, because its disk had gone back.'}
        split: {$ref: '#/components/schemas/Split'}
        log_end: {$ref: '#/components/schemas/LogPosition', description: Only a node without a leader reports it.}
    RefusedProcess:
      type: object
      description: A process that has a member's identity, but that a node doesn't count as that member.
      required: [node_id, address, cloned]
      properties:
        node_id: {type: string}
        address: {type: string, description: The peer address of the process.}
        cloned: {type: boolean, description: 'It belongs to a copy of the cluster. Otherwise, its disk lacks what its peers have seen of it.'}
    Bar:
      type: object
      description: Why a node doesn't vote, although its files are intact. It serves only its status.
      required: [accuser, obstacle, lasting]
      properties:
        accuser: {type: string, description: The name of the first peer that has seen more of the node than its disk has.}
        accuser_address: {type: string, description: "That peer's address, if it may be a copy."}
        accuser_former_address: {type: string, description: Its earlier address. The bar ends if the original answers there.}
        rival: {type: string, description: The peer address of another process with the node's identity.}
        obstacle: {type: string, description: Why the node can't join again.}
        lasting: {type: boolean, description: A quorum of the other voters wouldn't remove that obstacle.}
    Split:
      type: object
      description: Where a forked node's chain leaves another history.
      required: [sequence, others]
      properties:
        sequence: {$ref: '#/components/schemas/Count', description: The first entry that differs.}
        others: {type: array, description: The names of the members that are known to have another history., items: {type: string}}
    LogPosition:
      type: object
      description: The end of a node's Raft log.
      required: [term, index]
      properties:
        term: {$ref: '#/components/schemas/Count'}
        index: {$ref: '#/components/schemas/Count'}
    Copy:
      type: object
      description: Two processes that have answered with one node's identity.
      required: [node_id, seat_address, address, stopped]
      properties:
        node_id: {type: string}
        seat_address: {type: string, description: The peer address of the process that counts as the node.}
        address: {type: string, description: The peer address of the other process.}
        stopped: {type: boolean, description: The other process was told to stop.}
    DiskUsage:
      type: object
      description: What takes the space in a node's data directory, and how fast that grows.
      required: [plain, compressed, archived, index_bytes, raft_bytes]
      properties:
        plain: {$ref: '#/components/schemas/Tier'}
        compressed: {$ref: '#/components/schemas/Tier'}
        archived: {$ref: '#/components/schemas/Tier', description: The entries that are only in the archive.}
        index_bytes: {$ref: '#/components/schemas/Count'}
        raft_bytes: {$ref: '#/components/schemas/Count'}
        growth: {$ref: '#/components/schemas/Growth'}
        problem: {type: string, description: Why the node can't compress or rewrite its segments.}
        archive: {$ref: '#/components/schemas/ArchiveStatus'}
    Tier:
      type: object
      description: A part of the chain, with the space that it takes on the node's disk.
      required: [entries, bytes]
      properties:
        entries: {$ref: '#/components/schemas/Count'}
        bytes: {$ref: '#/components/schemas/Count'}
    Growth:
      type: object
      description: The ledger's average growth. It is absent until the node has measured a whole day.
      required: [bytes_per_day, days]
      properties:
        bytes_per_day: {type: integer, format: int64, description: Negative if the ledger has shrunk.}
        days: {type: integer, description: The number of days that were measured.}
    ArchiveStatus:
      type: object
      description: The archive as the node last saw it.
      required: [location, entries, bytes]
      properties:
        location: {type: string}
        entries: {$ref: '#/components/schemas/Count', description: The entries whose copies the node has checked.}
        bytes: {$ref: '#/components/schemas/Count', description: The size of the archived segments.}
        problems: {type: array, items: {$ref: '#/components/schemas/ArchiveProblem'}}
        faults: {type: array, items: {$ref: '#/components/schemas/ArchiveFault'}}
    ArchiveFault:
      type: object
      description: A range of entries that the archive should supply, but doesn't.
      required: [first, last]
      properties:
        first: {$ref: '#/components/schemas/Count'}
        last: {$ref: '#/components/schemas/Count'}
        headers: {type: boolean, description: "The headers are affected, and not only the payloads."}
        erased: {type: boolean, description: "The object is intact, but was written without some of these payloads."}
        local: {type: boolean, description: The node still has the entries on its own disk.}
    ArchiveProblem:
      type: object
      required: [kind, text]
      properties:
        kind: {type: string, description: "`unavailable`, `object`, `erasure`, `owner` or `history`. Later versions may add more."}
        text: {type: string}
    NodeAnswer:
      type: object
      required: [status]
      properties:
        address: {type: [string, "null"], description: Where the caller reached the node.}
        status: {type: object, additionalProperties: true, description: The node's response to the RPC `Status` with `askMembers`.}
    Health:
      type: object
      required: [state, summary, voters, voters_working, survives_failures, nodes]
      properties:
        state: {type: string, enum: [healthy, degraded, down, available]}
        summary: {type: string}
        voters: {type: integer}
        voters_working: {type: integer}
        survives_failures: {type: integer, description: How many more voters can fail before the cluster stops.}
        view: {type: string, description: The ID of the node with the best view of the cluster.}
        problems: {type: array, items: {$ref: '#/components/schemas/HealthProblem'}}
        items: {type: array, description: "One item per cause of the problems, in the order in which to deal with them.", items: {$ref: '#/components/schemas/HealthItem'}}
        limited: {type: boolean, description: "All of the caller's roles have a scope. The state is available or down, and no problems are listed."}
        nodes: {type: array, items: {$ref: '#/components/schemas/NodeHealth'}}
    HealthProblem:
      type: object
      required: [code, severity, problem]
      properties:
        code: {type: string, description: "The stable name of the cause, such as `node_down`. docs/repair/TROUBLESHOOTING.md lists all codes."}
        severity: {type: string, enum: [failure, warning, notice]}
        node: {type: string, description: Absent if the problem concerns the whole cluster.}
        problem: {type: string}
        remedy: {type: string}
    HealthItem:
      type: object
      required: [code, severity, problem, count]
      properties:
        code: {type: string, description: The code of its most serious problem.}
        severity: {type: string, enum: [failure, warning, notice]}
        node: {type: string}
        problem: {type: string}
        remedy: {type: string}
        count: {type: integer, description: "The number of like problems that the item stands for, without their consequences."}
        now: {type: boolean, description: A sender's events are being refused at this moment.}
        past: {type: boolean, description: "It is over, and has no remedy."}
    StandbyLag:
      type: object
      description: What a standby lacked at most when the leader last checked.
      required: [entries, seconds]
      properties:
        entries: {$ref: '#/components/schemas/Count'}
        seconds: {type: number, description: The age of the oldest of those entries.}
    NodeHealth:
      type: object
      required: [id, name, votes, state, entries]
      properties:
        id: {type: string}
        name: {type: string}
        votes: {type: boolean}
        standby: {type: boolean}
        lacks: {$ref: '#/components/schemas/StandbyLag'}
        state: {type: string, enum: [leads, follows, no leader, forked, barred, incompatible, does not answer]}
        entries: {$ref: '#/components/schemas/Count'}
        reaches: {type: array, description: The IDs of the nodes that answered it., items: {type: string}}
        storage: {$ref: '#/components/schemas/Storage'}
    Activity:
      type: object
      required: [interval_seconds, intervals]
      properties:
        interval_seconds: {type: number}
        intervals: {type: array, items: {$ref: '#/components/schemas/Interval'}}
    Interval:
      type: object
      required: [start, entries]
      properties:
        start: {$ref: '#/components/schemas/Time'}
        entries: {$ref: '#/components/schemas/Count'}
        commit_p99_seconds: {type: number, description: Absent if no member measured a commit.}

    NodeId: {type: [string, "null"], description: The ID of a member. The default is the node that receives the request.}
    DebugRequest:
      type: object
      properties:
        node_id: {$ref: '#/components/schemas/NodeId'}
        cpu_seconds: {type: [number, "null"], minimum: 0, maximum: 20, description: The duration of the CPU profile. 0 omits it.}
      additionalProperties: false
    BackupReport:
      type: object
      properties:
        entries: {type: [integer, "null"], format: int64, minimum: 0, description: The number of entries in the backup.}
        epoch: {type: [integer, "null"], format: int64, minimum: 0, description: The epoch of the last one.}
        age_seconds: {type: [number, "null"], minimum: 0, maximum: 31622400, description: How long ago the chain had those entries.}
        location: {type: [string, "null"], maxLength: 1000, description: The directory or bucket of a following backup.}
        every_seconds: {type: [number, "null"], minimum: 0, maximum: 31622400, description: The interval at which further reports are due.}
        keep_seconds: {type: [number, "null"], minimum: 0, description: "The period after which backups are deleted, or 0 for never."}
        problem: {type: [string, "null"], description: Why old series are not deleted or checked.}
        ended: {type: [boolean, "null"], description: No more backups will go to the location.}
        deleted_before: {type: [string, "null"], format: date-time, minLength: 20, description: "With `ended`, the backups that were made before this time are deleted: those in the location, or the single backups if there is none."}
        ephemeral: {type: [string, "null"], description: "Where the backup is, if it won't outlast a restart or its container."}
        names: {type: [array, "null"], maxItems: 16, items: {type: [string, "null"]}, description: "The names by which a verification recognises a single backup, such as its path."}
        after: {type: [string, "null"], description: The path of an earlier backup that a single one needs.}
        continues: {type: [boolean, "null"], description: "The single backup has only added a file to a directory, so earlier verifications still count."}
        unconfirmed: {type: [boolean, "null"], description: The single backup went to a pipe. It counts once it is verified or confirmed.}
        findings: {$ref: '#/components/schemas/BackupFindings'}
    BackupVerification:
      type: object
      properties:
        names: {type: [array, "null"], maxItems: 16, items: {type: [string, "null"]}, description: "The locations that were read, or the `names` of a single backup."}
        series: {type: [string, "null"], description: The ID of the series of a following backup.}
        failure: {type: [string, "null"], description: The damage. It is empty if the backup is sound.}
        last_part: {type: [string, "null"], format: date-time, minLength: 20, description: When the last part that was read had been written. It dates the pass of a copy.}
        confirms: {type: [boolean, "null"], description: The last single backup went through its pipe and was stored. The other fields are then ignored. The answer is 404 if no backup awaits that.}
    BackupFindings:
      type: [object, "null"]
      description: What the writer of a following backup knows about its location. An empty text means that all is well.
      properties:
        series: {type: [array, "null"], maxItems: 100, items: {$ref: '#/components/schemas/BackupSeries'}, description: "All series, oldest first."}
        tip: {type: [string, "null"], description: The name of the newest series' last part.}
        parts: {type: [integer, "null"], format: int64, minimum: 0, description: That series' number of parts.}
        earlier: {type: [string, "null"], description: The `tip` of the writer's previous report.}
        replicated: {type: [boolean, "null"], description: "The store copies the series to a place where the writer can't delete them."}
        damage: {type: [string, "null"], description: Why the newest series can't be restored. The report then counts as no backup.}
        other_ledger: {type: [string, "null"], description: "A second ledger in the location, or at the writer's addresses."}
        risk: {type: [string, "null"], description: "A threat to the newest series, or the reason why the writer cannot check it."}
        obstacle: {type: [string, "null"], description: Why no series can be expected to be deleted in time.}
    BackupSeries:
      type: object
      required: [id]
      properties:
        id: {type: string, minLength: 1, maxLength: 100}
        epoch: {type: [integer, "null"], format: int64, minimum: 0}
        base: {type: [integer, "null"], format: int64, minimum: 0, description: "The chain's size when the series began, or 0 if that is unknown."}
        entries: {type: [integer, "null"], format: int64, minimum: 0, description: "Its number of entries, or 0 if that is unknown."}
        due: {type: [string, "null"], format: date-time, minLength: 20, description: When the writer expects to delete it.}
        stays: {type: [string, "null"], description: Why the writer leaves it to a person to delete it.}
        overdue: {type: [boolean, "null"], description: It has outlasted `keep_seconds`.}
        began: {type: [string, "null"], format: date-time, minLength: 20, description: The earliest time to which it can be restored.}
        damaged: {type: [boolean, "null"], description: The writer knows that it can't be restored in full.}
        other_ledger: {type: [boolean, "null"], description: It belongs to another ledger.}
        superseded: {type: [boolean, "null"], description: The current series has other keys or another epoch.}
        checked: {type: [string, "null"], format: date-time, minLength: 20, description: The time of the last verification that has left its result in the location.}
        failure: {type: [string, "null"], description: The damage that this verification has found.}
    LogLevelRequest:
      type: object
      required: [level]
      properties:
        node_id: {$ref: '#/components/schemas/NodeId'}
        level: {type: string, enum: [debug, info, warn, error]}
      additionalProperties: false
    NodeKeyRequest:
      type: object
      properties:
        node_id: {$ref: '#/components/schemas/NodeId'}
        node_ids: {type: [array, "null"], minItems: 1, description: "Several members, instead of `node_id`.", items: {$ref: '#/components/schemas/NodeId'}}
      additionalProperties: false
    NodeKeyResponse:
      type: object
      required: [nodes]
      properties:
        nodes: {type: array, items: {$ref: '#/components/schemas/NodeKeyResult'}}
    NodeKeyResult:
      type: object
      required: [node_id]
      properties:
        node_id: {type: string}
        error: {$ref: '#/components/schemas/Error', description: Absent if the member has new keys.}
        earlier: {type: boolean, description: "An earlier call has made those keys, under an approval that isn't used up."}
    Secret: {type: string, format: password, pattern: '^exosecret1[a-z2-7]{51}[aq]$', description: "A secret, as in a cluster file."}
    SecretRequest:
      type: object
      required: [current, next]
      properties:
        current: {$ref: '#/components/schemas/Secret'}
        next: {$ref: '#/components/schemas/Secret'}
      additionalProperties: false
    SecretResponse:
      type: object
      properties:
        missing: {type: array, description: The IDs of the members that get the new secret when they return., items: {type: string}}

    LabAction:
      type: object
      required: [action]
      properties:
        action: {type: string, minLength: 1, description: "The words that follow `exonode chaos`, such as `isolate n1`. `new scenario` makes the scenario forget the faults that have ended."}
        id: {type: [string, "null"], description: "The lab doesn't repeat any of its last 64 IDs, so a retry at another node is safe."}
      additionalProperties: false
    LabResult:
      type: object
      required: [text]
      properties:
        text: {type: string, description: What the lab did.}
    LabSwitch:
      type: object
      required: ["on"]
      properties:
        "on": {type: boolean}
      additionalProperties: false
    Lab:
      type: object
      required: [now, command, nodes, faults, timeline, probes, recorded]
      properties:
        now: {$ref: '#/components/schemas/Time', description: "The supervisor's clock, which no fault shifts."}
        command: {type: string, description: "The start of this lab's shell commands, such as `exonode chaos`."}
        nodes: {type: array, items: {$ref: '#/components/schemas/LabNode'}}
        cut: {$ref: '#/components/schemas/LabLinks', description: The links that are cut.}
        bad: {$ref: '#/components/schemas/LabLinks', description: The links with other faults.}
        faults: {type: array, description: The faults in effect., items: {$ref: '#/components/schemas/LabFault'}}
        timeline: {type: array, items: {$ref: '#/components/schemas/LabMoment'}}
        recorded: {$ref: '#/components/schemas/Count', description: The number of faults in the scenario.}
        probes: {$ref: '#/components/schemas/LabProbes'}
    LabLinks: {type: object, additionalProperties: {type: array, items: {type: string}}}
    LabNode:
      type: object
      required: [name, api, state, states]
      properties:
        name: {type: string}
        api: {type: string}
        state: {type: string, enum: [leads, follows, leaderless, paused, down, silent]}
        leader: {type: string}
        term: {$ref: '#/components/schemas/Count'}
        size: {$ref: '#/components/schemas/Count', description: The number of entries in the node's chain.}
        damaged: {type: boolean}
        states: {type: [array, "null"], description: The states of the last minute., items: {$ref: '#/components/schemas/LabState'}}
    LabState:
      type: object
      required: [state, since]
      properties:
        state: {type: string}
        since: {$ref: '#/components/schemas/Time'}
    LabFault:
      type: object
      required: [id, action, verb, groups, text, since]
      properties:
        id: {type: integer, description: The argument of `heal` for this fault.}
        action: {type: string}
        verb: {type: string}
        groups: {type: [array, "null"], items: {type: array, items: {type: string}}}
        text: {type: string}
        since: {$ref: '#/components/schemas/Time'}
        until: {$ref: '#/components/schemas/Time', description: When the fault heals by itself.}
        effect: {$ref: '#/components/schemas/LabEffect'}
    LabEffect:
      type: object
      description: What the lab has measured of a fault. A fault that needs no measurement, like a kill, has none.
      required: [state, text]
      properties:
        state: {type: string, enum: [effective, none, contradicted]}
        text: {type: string}
    LabMoment:
      type: object
      required: [at, kind, text]
      properties:
        at: {$ref: '#/components/schemas/Time'}
        kind: {type: string, enum: [fault, heal, election, node, writes]}
        text: {type: string}
        action: {type: string}
    LabProbes:
      type: object
      required: ["on", workspace, nodes, seconds, acknowledged, found, lost]
      properties:
        "on": {type: boolean}
        workspace: {type: string}
        unwatched: {type: boolean, description: The probes stopped because no client was watching.}
        problem: {type: string}
        since: {$ref: '#/components/schemas/Time', description: The last fault or repair.}
        nodes: {type: object, description: The writes through each node since then., additionalProperties: {$ref: '#/components/schemas/LabCounts'}}
        seconds: {type: array, items: {$ref: '#/components/schemas/LabSecond'}}
        acknowledged: {$ref: '#/components/schemas/Count'}
        found: {$ref: '#/components/schemas/Count', description: The acknowledged writes that were read back.}
        lost: {$ref: '#/components/schemas/Count', description: The acknowledged writes that the chain lacks.}
    LabCounts:
      type: object
      required: [acknowledged, refused, unconfirmed]
      properties:
        acknowledged: {$ref: '#/components/schemas/Count'}
        refused: {$ref: '#/components/schemas/Count'}
        unconfirmed: {$ref: '#/components/schemas/Count'}
    LabSecond:
      type: object
      required: [at, acknowledged, refused, unconfirmed]
      properties:
        at: {$ref: '#/components/schemas/Time'}
        acknowledged: {$ref: '#/components/schemas/Count'}
        refused: {$ref: '#/components/schemas/Count'}
        unconfirmed: {$ref: '#/components/schemas/Count'}
