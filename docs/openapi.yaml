openapi: 3.1.0
info:
  title: quorumgate
  version: 0.6.0
  license: {name: Apache-2.0, identifier: Apache-2.0}
  description: |
    The HTTP API of the web port, with the default `--web.route-prefix` and `--web.telemetry-path`.
    api.md explains it, and errors.md lists the values of `X-Quorumgate-Error`.
    A later release can add fields, headers and error codes.

    Any request can also get these plain-text responses, which the operations do not repeat:
    431 for oversized headers, 501 for an unsupported `Transfer-Encoding`, and 500 for a bug.
    The paths below `/api/v1/admin/` return 404 or 405 unless `--web.enable-admin-api` is set,
    as do changes without a job in the path unless `--add.default-job` is set, and `/v1/metrics` unless `--otlp.enable` is.
    A chunked body may have 16,384 chunks, plus one for every 8 bytes of its size. For a rejected token,
    `WWW-Authenticate` has `error="invalid_token"` with 401, or `error="insufficient_scope"` with 403.

    Retries are recognised by their `Idempotency-Key` and body, for at most 15 minutes.
    The cluster remembers the last 65,536 requests, plus older ones
    from the last 30 seconds, up to 393,216 in total. If the clock jumps ahead by over 30 seconds, only the last 65,536
    requests are remembered.

    Responses count against `--limits.answer-bytes`. A compressed scrape counts up to its compressed size. JSON, the web
    UI, uncompressed protobuf, scrapes with escaped names, and the first uncompressed scrape in ten minutes count almost
    in full. A slow reader also keeps old cached text in memory, which is not counted.

    Additions follow aggregation.md and these rules. A counter at 2^53 no longer grows by increments of 1. The newest
    help text and exemplar are kept; a native histogram keeps ten exemplars. Two native histograms merge at the lower
    resolution and the wider zero bucket of the two. The resolution is reduced further if the buckets exceed
    `--limits.buckets-per-series`.
servers:
  - url: http://localhost:9091
security: [{}, {basic: []}, {bearer: []}, {certificate: []}]

paths:
  /metrics/job/{job}:
    parameters: &job-path
      - $ref: "#/components/parameters/job"
    put:
      operationId: replaceJob
      summary: Replace all metrics of the group that has only a job label
      parameters: &put-parameters
        - $ref: "#/components/parameters/X-Quorumgate-Run"
        - $ref: "#/components/parameters/Idempotency-Key"
        - $ref: "#/components/parameters/X-Pushgateway-TTL"
        - $ref: "#/components/parameters/X-Pushgateway-Expect-Every"
        - $ref: "#/components/parameters/Content-Encoding"
        - $ref: "#/components/parameters/X-Quorumgate-Import"
        - $ref: "#/components/parameters/X-Quorumgate-Import-Source"
      requestBody: {$ref: "#/components/requestBodies/Metrics"}
      responses: &push-responses
        "200": {$ref: "#/components/responses/Stored"}
        "202": {$ref: "#/components/responses/Unchecked"}
        "400": &invalid {$ref: "#/components/responses/Invalid"}
        "401": &unauthorized {$ref: "#/components/responses/Unauthorized"}
        "403": &forbidden {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/TooSlow"}
        "409": &conflict {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/GroupDeleted"}
        "412": {$ref: "#/components/responses/GroupExists"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "429": &limited {$ref: "#/components/responses/RateLimited"}
        "503": &unavailable {$ref: "#/components/responses/Unavailable"}
        "507": {$ref: "#/components/responses/Full"}
    post:
      operationId: mergeJob
      summary: Replace the metrics with the pushed names in the group that has only a job label
      parameters: &post-parameters
        - $ref: "#/components/parameters/X-Quorumgate-Run"
        - $ref: "#/components/parameters/Idempotency-Key"
        - $ref: "#/components/parameters/X-Pushgateway-TTL"
        - $ref: "#/components/parameters/X-Pushgateway-Expect-Every"
        - $ref: "#/components/parameters/Content-Encoding"
      requestBody: {$ref: "#/components/requestBodies/Metrics"}
      responses: *push-responses
    delete:
      operationId: deleteJob
      summary: Delete the group that has only a job label
      parameters: &idempotent
        - $ref: "#/components/parameters/Idempotency-Key"
      responses: &delete-responses
        "202": {$ref: "#/components/responses/Deleted"}
        "400": *invalid
        "401": *unauthorized
        "403": *forbidden
        "429": *limited
        "503": *unavailable

  /metrics/job/{job}/{label}/{value}:
    description: More `/{label}/{value}` pairs may follow, which OpenAPI cannot express.
    parameters: &group-path
      - $ref: "#/components/parameters/job"
      - &label
        name: label
        in: path
        required: true
        description: A label name. With the suffix `@base64`, the value is in URL-safe base64.
        schema: {type: string, minLength: 1}
        example: instance
      - &value {name: value, in: path, required: true, schema: {type: string, minLength: 1}, example: db-1}
    put:
      operationId: replaceGroup
      summary: Replace all metrics of a group
      parameters: *put-parameters
      requestBody: {$ref: "#/components/requestBodies/Metrics"}
      responses: *push-responses
    post:
      operationId: mergeGroup
      summary: Replace the metrics with the pushed names in a group
      parameters: *post-parameters
      requestBody: {$ref: "#/components/requestBodies/Metrics"}
      responses: *push-responses
    delete:
      operationId: deleteGroup
      summary: Delete the group with exactly these labels
      parameters: *idempotent
      responses: *delete-responses

  /metrics/job@base64/{job}:
    description: Any number of `/{label}/{value}` pairs may follow.
    parameters: &base64-path
      - name: job
        in: path
        required: true
        description: The job name in URL-safe base64.
        schema: {type: string, pattern: "^[A-Za-z0-9_-]+=*$"}
        example: YS9i
    put:
      operationId: replaceBase64Job
      summary: Replace all metrics of a group whose job is in base64
      parameters: *put-parameters
      requestBody: {$ref: "#/components/requestBodies/Metrics"}
      responses: *push-responses
    post:
      operationId: mergeBase64Job
      summary: Replace the metrics with the pushed names in a group whose job is in base64
      parameters: *post-parameters
      requestBody: {$ref: "#/components/requestBodies/Metrics"}
      responses: *push-responses
    delete:
      operationId: deleteBase64Job
      summary: Delete a group whose job is in base64
      parameters: *idempotent
      responses: *delete-responses

  /add/metrics/job/{job}:
    parameters: *job-path
    put:
      operationId: putAddJob
      summary: Add the pushed values to the group that has only a job label
      parameters: *post-parameters
      requestBody: {$ref: "#/components/requestBodies/Metrics"}
      responses: &add-responses
        "200": {$ref: "#/components/responses/Stored"}
        "202": {$ref: "#/components/responses/Unchecked"}
        "400": *invalid
        "401": *unauthorized
        "403": *forbidden
        "408": {$ref: "#/components/responses/TooSlow"}
        "409": *conflict
        "413": {$ref: "#/components/responses/TooLarge"}
        "422": {$ref: "#/components/responses/KeyReused"}
        "429": *limited
        "503": *unavailable
        "507": {$ref: "#/components/responses/Full"}
    post:
      operationId: postAddJob
      summary: Add the pushed values to the group that has only a job label
      parameters: *post-parameters
      requestBody: {$ref: "#/components/requestBodies/Metrics"}
      responses: *add-responses
    delete:
      operationId: deleteAddJob
      summary: Delete the group that has only a job label
      parameters: *idempotent
      responses: *delete-responses

  /add/metrics/job/{job}/{label}/{value}:
    description: More `/{label}/{value}` pairs may follow.
    parameters: *group-path
    put:
      operationId: putAddGroup
      summary: Add the pushed values to a group
      parameters: *post-parameters
      requestBody: {$ref: "#/components/requestBodies/Metrics"}
      responses: *add-responses
    post:
      operationId: postAddGroup
      summary: Add the pushed values to a group
      parameters: *post-parameters
      requestBody: {$ref: "#/components/requestBodies/Metrics"}
      responses: *add-responses
    delete:
      operationId: deleteAddGroup
      summary: Delete a group
      parameters: *idempotent
      responses: *delete-responses

  /add/metrics/job@base64/{job}:
    description: Any number of `/{label}/{value}` pairs may follow.
    parameters: *base64-path
    put:
      operationId: putAddBase64Job
      summary: Add the pushed values to a group whose job is in base64
      parameters: *post-parameters
      requestBody: {$ref: "#/components/requestBodies/Metrics"}
      responses: *add-responses
    post:
      operationId: postAddBase64Job
      summary: Add the pushed values to a group whose job is in base64
      parameters: *post-parameters
      requestBody: {$ref: "#/components/requestBodies/Metrics"}
      responses: *add-responses
    delete:
      operationId: deleteAddBase64Job
      summary: Delete a group whose job is in base64
      parameters: *idempotent
      responses: *delete-responses

  /sum/{writer}/metrics/job/{job}:
    description: Labels and base64 work as on the other paths. Pushes ignore `Idempotency-Key`.
    parameters:
      - name: writer
        in: path
        required: true
        description: The start of the process in Unix seconds, a dash, and a text that is unique to it.
        schema: {type: string, pattern: "^[0-9]+-[^/]+$"}
        example: 1700000000-3f9c2a
      - $ref: "#/components/parameters/job"
    put:
      operationId: putSumJob
      summary: Add the increase of a writer's totals to a group
      parameters: *post-parameters
      requestBody: {$ref: "#/components/requestBodies/Metrics"}
      responses: *add-responses
    post:
      operationId: postSumJob
      summary: Add the increase of a writer's totals to a group
      parameters: *post-parameters
      requestBody: {$ref: "#/components/requestBodies/Metrics"}
      responses: *add-responses
    delete:
      operationId: deleteSumJob
      summary: Accept a writer's clean-up, and keep the totals
      parameters: *idempotent
      responses: *delete-responses

  /late/metrics/job/{job}:
    description: >-
      Labels and base64 work as on the other paths. `push_time_seconds`, the TTL and the expected interval count from
      the end of the run; a client clock that is ahead, or over 30 s behind, is corrected. Metrics that were pushed
      since then stay. If `batch_job_success` is one of them, the push is ignored with a warning, unless it is the
      latest successful run. A late push never adds, and its rejection does not mark the group as failed.
    parameters: *job-path
    put:
      operationId: putLateJob
      summary: Deliver the spooled result of a successful run
      parameters: &late-parameters
        - name: X-Quorumgate-Run
          in: header
          required: true
          description: When the run ended and when the request was sent, in Unix nanoseconds.
          schema: {type: string, pattern: "^[0-9]+-[0-9]+$"}
          example: 1700000000000000000-1700000060000000000
        - $ref: "#/components/parameters/Idempotency-Key"
        - $ref: "#/components/parameters/X-Pushgateway-TTL"
        - $ref: "#/components/parameters/X-Pushgateway-Expect-Every"
        - $ref: "#/components/parameters/Content-Encoding"
      requestBody: {$ref: "#/components/requestBodies/Metrics"}
      responses: *add-responses
    post:
      operationId: postLateJob
      summary: Deliver the spooled result of a failed run
      parameters: *late-parameters
      requestBody: {$ref: "#/components/requestBodies/Metrics"}
      responses: *add-responses
    delete:
      operationId: deleteLateJob
      summary: Delete a group
      parameters: *idempotent
      responses: *delete-responses

  /late/metrics/job@base64/{job}:
    description: Any number of `/{label}/{value}` pairs may follow.
    parameters: *base64-path
    put:
      operationId: putLateBase64Job
      summary: Deliver a spooled result to a group whose job is in base64
      parameters: *late-parameters
      requestBody: {$ref: "#/components/requestBodies/Metrics"}
      responses: *add-responses
    post:
      operationId: postLateBase64Job
      summary: Deliver a spooled result to a group whose job is in base64
      parameters: *late-parameters
      requestBody: {$ref: "#/components/requestBodies/Metrics"}
      responses: *add-responses
    delete:
      operationId: deleteLateBase64Job
      summary: Delete a group whose job is in base64
      parameters: *idempotent
      responses: *delete-responses

  /run/metrics/job/{job}:
    description: >-
      Labels and base64 work as on the other paths. The run is recorded as lost after 50 s without another report or
      its result. The group does not expire meanwhile. Only a report that creates the group sets `push_time_seconds`.
    parameters: *job-path
    post:
      operationId: reportRun
      summary: Start or renew the lease of a run
      parameters: &run-parameters
        - name: X-Quorumgate-Run-Report
          in: header
          required: true
          description: >-
            A query string with a random `id` of 16 hexadecimal digits, `elapsed_ms` since the start, and optionally
            `host`. A push with `X-Quorumgate-Run` ends the run if it has this header with `exit_code` and `success`.
          schema: {type: string}
          example: id=5f1c0e52a7b94d33&host=db-1&elapsed_ms=20
        - $ref: "#/components/parameters/X-Pushgateway-TTL"
      responses: &run-responses
        "200": {$ref: "#/components/responses/Stored"}
        "202": {description: "Nothing is recorded, because the cluster's downgrade window is still open."}
        "400": *invalid
        "401": *unauthorized
        "403": *forbidden
        "429": *limited
        "503": *unavailable
        "507": {$ref: "#/components/responses/Full"}

  /run/metrics/job@base64/{job}:
    description: Any number of `/{label}/{value}` pairs may follow.
    parameters: *base64-path
    post:
      operationId: reportBase64Run
      summary: Start or renew the lease of a run whose job is in base64
      parameters: *run-parameters
      responses: *run-responses

  /set/metrics/job/{job}:
    parameters: *job-path
    put:
      operationId: putSetJob
      summary: Replace the pushed series in the group that has only a job label
      parameters: *post-parameters
      requestBody: {$ref: "#/components/requestBodies/Metrics"}
      responses: *add-responses
    post:
      operationId: postSetJob
      summary: Replace the pushed series in the group that has only a job label
      parameters: *post-parameters
      requestBody: {$ref: "#/components/requestBodies/Metrics"}
      responses: *add-responses
    delete:
      operationId: deleteSetJob
      summary: Delete the group that has only a job label
      parameters: *idempotent
      responses: *delete-responses

  /set/metrics/job/{job}/{label}/{value}:
    description: More `/{label}/{value}` pairs may follow.
    parameters: *group-path
    put:
      operationId: putSetGroup
      summary: Replace the pushed series in a group
      parameters: *post-parameters
      requestBody: {$ref: "#/components/requestBodies/Metrics"}
      responses: *add-responses
    post:
      operationId: postSetGroup
      summary: Replace the pushed series in a group
      parameters: *post-parameters
      requestBody: {$ref: "#/components/requestBodies/Metrics"}
      responses: *add-responses
    delete:
      operationId: deleteSetGroup
      summary: Delete a group
      parameters: *idempotent
      responses: *delete-responses

  /set/metrics/job@base64/{job}:
    description: Any number of `/{label}/{value}` pairs may follow.
    parameters: *base64-path
    put:
      operationId: putSetBase64Job
      summary: Replace the pushed series in a group whose job is in base64
      parameters: *post-parameters
      requestBody: {$ref: "#/components/requestBodies/Metrics"}
      responses: *add-responses
    post:
      operationId: postSetBase64Job
      summary: Replace the pushed series in a group whose job is in base64
      parameters: *post-parameters
      requestBody: {$ref: "#/components/requestBodies/Metrics"}
      responses: *add-responses
    delete:
      operationId: deleteSetBase64Job
      summary: Delete a group whose job is in base64
      parameters: *idempotent
      responses: *delete-responses

  /metrics/{label}/{value}:
    description: Needs `--add.default-job`. More pairs may follow, and one of them may name another job.
    parameters: [*label, *value]
    put:
      operationId: putDefaultGroup
      summary: Add the pushed values to a group of the default job
      parameters: *post-parameters
      requestBody: {$ref: "#/components/requestBodies/Metrics"}
      responses: *add-responses
    post:
      operationId: postDefaultGroup
      summary: Add the pushed values to a group of the default job
      parameters: *post-parameters
      requestBody: {$ref: "#/components/requestBodies/Metrics"}
      responses: *add-responses
    delete:
      operationId: deleteDefaultGroup
      summary: Delete a group of the default job
      parameters: *idempotent
      responses: *delete-responses

  /metrics:
    description: >-
      PUT, POST and DELETE need `--add.default-job`. A different `job` in the body gets 400.
    put:
      operationId: putDefaultJob
      summary: Add the pushed values to the group that has only the default job
      parameters: *post-parameters
      requestBody: {$ref: "#/components/requestBodies/Metrics"}
      responses: *add-responses
    post:
      operationId: postDefaultJob
      summary: Add the pushed values to the group that has only the default job
      parameters: *post-parameters
      requestBody: {$ref: "#/components/requestBodies/Metrics"}
      responses: *add-responses
    delete:
      operationId: deleteDefaultJob
      summary: Delete the group that has only the default job
      parameters: *idempotent
      responses: *delete-responses
    get:
      operationId: scrape
      summary: Scrape the pushed metrics
      description: |
        To compute a group's shard, sort the grouping labels bytewise by name, end each name and value with a zero byte,
        and hash them with SHA-256. An empty label in the push path counts, but the `instance=""` that a scrape adds
        does not. The shard is the first four bytes, as a big-endian number, modulo `shards`. For example, `printf '%s\0'
        instance db1 job backup | sha256sum` starts with `e732424c`, which is shard 0 of 4.

        The response is never OpenMetrics, which would rename existing series. Each created time would become another
        series, and a gauge `a` could not coexist with a counter `a_total`. OpenMetrics would add only exemplars and
        created times, which protobuf scrapes already have.
      parameters:
        - $ref: "#/components/parameters/match"
        - {name: shard, in: query, description: The part to return. Must be below `shards`., schema: {type: integer, minimum: 0, maximum: 1023}}
        - {name: shards, in: query, description: The number of parts. Needs `shard`., schema: {type: integer, minimum: 1, maximum: 1024}}
        - $ref: "#/components/parameters/consistency"
        - $ref: "#/components/parameters/max_staleness"
        - $ref: "#/components/parameters/X-Prometheus-Scrape-Timeout-Seconds"
      responses:
        "200":
          description: The metrics, in the format and with the `escaping` of names that `Accept` selects.
          headers: &read-headers
            X-Quorumgate-Index: {$ref: "#/components/headers/Index"}
            X-Quorumgate-Term: {$ref: "#/components/headers/Term"}
            X-Quorumgate-Replica: {$ref: "#/components/headers/Replica"}
            X-Quorumgate-Staleness: {$ref: "#/components/headers/Staleness"}
            X-Quorumgate-Omitted-Totals: {description: The number of added series that a stale read omits., schema: {type: integer}}
          content: &exposition
            text/plain: {}
            application/vnd.google.protobuf: {}
        "400": *invalid
        "401": *unauthorized
        "403": *forbidden
        "429": *limited
        "503": *unavailable

  /v1/metrics:
    description: >-
      Needs `--otlp.enable`. The response has the encoding of the request, or else protobuf. The client needs `push` for
      every job in the export, or nothing is stored. If all points are rejected, the status is 400, or 507 if a storage
      limit rejected any. With 0 rejected points, `errorMessage` is a warning. After a 503, some resources may be
      stored, and a retry stores the rest. A request with the same principal and decompressed body is a retry, unless no
      point has a time. Each group of an export counts as one request in the retry window. An export that takes over
      half of its timeout to translate gets more time.
    post:
      operationId: exportOtlp
      summary: Add the metrics of an OTLP export to one group for each resource
      parameters:
        - $ref: "#/components/parameters/X-Pushgateway-TTL"
        - $ref: "#/components/parameters/X-Pushgateway-Expect-Every"
        - $ref: "#/components/parameters/Content-Encoding"
      requestBody: {$ref: "#/components/requestBodies/Export"}
      responses:
        "200": {$ref: "#/components/responses/Exported"}
        "400": &otlp-error {$ref: "#/components/responses/OtlpError"}
        "401": *otlp-error
        "403": *otlp-error
        "408": *otlp-error
        "409": *otlp-error
        "413": *otlp-error
        "415": *otlp-error
        "429": *otlp-error
        "503": *otlp-error
        "507": *otlp-error

  /-/metrics:
    get:
      operationId: scrapeSelfMetrics
      summary: Scrape the self-metrics of this replica; needs no quorum
      responses:
        "200": {description: The self-metrics., content: *exposition}
        "401": *unauthorized
        "403": *forbidden
        "429": *limited
        "503": *unavailable

  /api/v1/metrics:
    get:
      operationId: getMetrics
      summary: Get all groups with their metrics
      parameters:
        - $ref: "#/components/parameters/consistency"
        - $ref: "#/components/parameters/max_staleness"
        - $ref: "#/components/parameters/X-Prometheus-Scrape-Timeout-Seconds"
      responses:
        "200":
          description: All groups.
          headers: *read-headers
          content:
            application/json:
              schema:
                type: object
                required: [status, data]
                properties:
                  status: {const: success}
                  data: {type: array, items: {$ref: "#/components/schemas/GroupMetrics"}}
        "400": &api-error {$ref: "#/components/responses/ApiError"}
        "401": *unauthorized
        "403": *forbidden
        "429": *limited
        "503": *api-error

  /api/v1/groups:
    get:
      operationId: listGroups
      summary: List groups, without their metrics
      parameters:
        - $ref: "#/components/parameters/match"
        - $ref: "#/components/parameters/older_than"
        - $ref: "#/components/parameters/pushed_before"
        - $ref: "#/components/parameters/keep_scheduled"
        - {name: failing, in: query, description: Only the groups that have problems., schema: {type: boolean}}
        - {name: runs, in: query, description: Include the record of runs., schema: {type: boolean}}
        - {name: limit, in: query, description: The most groups to list., schema: {type: integer, minimum: 0}}
        - $ref: "#/components/parameters/consistency"
        - $ref: "#/components/parameters/max_staleness"
      responses:
        "200": {$ref: "#/components/responses/Groups"}
        "400": *api-error
        "401": *unauthorized
        "403": *forbidden
        "429": *limited
        "503": *api-error
    delete:
      operationId: deleteGroups
      summary: Delete all matching groups atomically
      description: >-
        Needs `match[]` or `older_than`. Unknown parameters and a request body are rejected. So are an empty selector or
        age, and a selector that matches empty labels. A retry with the same `Idempotency-Key` deletes nothing more, and
        returns the same list if the replica still has it: it keeps the lists of 1,024 deletions, with up to 100,000
        groups besides the latest list.
      parameters:
        - $ref: "#/components/parameters/match"
        - $ref: "#/components/parameters/older_than"
        - $ref: "#/components/parameters/pushed_before"
        - $ref: "#/components/parameters/keep_scheduled"
        - {name: dry_run, in: query, description: Only list what would be deleted., schema: {type: boolean}}
        - $ref: "#/components/parameters/Idempotency-Key"
      responses:
        "200": {$ref: "#/components/responses/Groups"}
        "400": *api-error
        "401": *unauthorized
        "403": *api-error
        "409": *api-error
        "429": *limited
        "503": *api-error
    options:
      operationId: preflightGroups
      summary: Respond to a CORS preflight without granting it
      responses:
        "200": {description: An empty response without CORS headers.}
        "401": *unauthorized
        "429": *limited
        "503": *unavailable

  /api/v1/usage:
    get:
      operationId: getUsage
      summary: Get the resource usage by job
      parameters:
        - name: sort
          in: query
          description: Numbers are sorted in descending order, and `job` by name.
          schema: {type: string, enum: [bytes, series, groups, pushes, refused, job], default: bytes}
        - {name: from, in: query, description: How many jobs to skip., schema: {type: integer, minimum: 0, default: 0}}
        - {name: limit, in: query, description: The most jobs to list., schema: {type: integer, minimum: 0, default: 100}}
        - {name: job, in: query, description: List only this job., schema: {type: string}}
        - $ref: "#/components/parameters/consistency"
        - $ref: "#/components/parameters/max_staleness"
      responses:
        "200":
          description: The totals, and one page of jobs.
          headers: *read-headers
          content:
            application/json:
              schema:
                type: object
                required: [status, data]
                properties: {status: {const: success}, data: {$ref: "#/components/schemas/Usage"}}
        "400": *api-error
        "401": *unauthorized
        "403": *forbidden
        "429": *limited
        "503": *api-error

  /api/v1/status:
    get:
      operationId: getStatus
      summary: Get the build, flags and start time of this replica
      responses:
        "200":
          description: The status.
          content:
            application/json:
              schema:
                type: object
                required: [status, data]
                properties: {status: {const: success}, data: {$ref: "#/components/schemas/Status"}}
        "401": *unauthorized
        "403": *forbidden
        "429": *limited
        "503": *api-error

  /api/v1/cluster:
    get:
      operationId: getCluster
      summary: Get the cluster as this replica sees it; needs no quorum
      responses:
        "200":
          description: The members and their health.
          content:
            application/json:
              schema:
                type: object
                required: [status, data]
                properties: {status: {const: success}, data: {$ref: "#/components/schemas/Cluster"}}
        "401": *unauthorized
        "403": *forbidden
        "429": *limited
        "503": *unavailable

  /api/v1/{path}:
    options:
      operationId: preflight
      summary: Grant a CORS preflight
      parameters: &any-path
        - {name: path, in: path, required: true, schema: {type: string, minLength: 1}, example: status}
      responses:
        "200":
          description: An empty response with CORS headers.
          headers:
            Access-Control-Allow-Origin: {required: true, schema: {type: string, const: "*"}}
        "301": {$ref: "#/components/responses/Redirect"}
        "401": *unauthorized
        "429": *limited
        "503": *unavailable

  /-/healthy:
    get:
      operationId: getHealthy
      summary: Liveness probe
      responses:
        "200": &ok {$ref: "#/components/responses/Text"}
        "401": *unauthorized
        "429": *limited
        "500": &failed {$ref: "#/components/responses/Failed"}
    head:
      operationId: headHealthy
      summary: Liveness probe
      responses: &healthy-responses
        "200": {description: The replica is healthy.}
        "401": *unauthorized
        "429": *limited
        "500": *failed
    options:
      operationId: optionsHealthy
      summary: Liveness probe
      responses: *healthy-responses

  /-/ready:
    parameters:
      - {name: verbose, in: query, description: "List every check, whatever the value.", schema: {type: string}}
      - name: consistency
        in: query
        description: With `stale`, succeed while the replica can serve stale reads.
        schema: {type: string, enum: [linearizable, stale]}
      - $ref: "#/components/parameters/max_staleness"
    get:
      operationId: getReady
      summary: Readiness probe
      responses:
        "200": *ok
        "400": *invalid
        "401": *unauthorized
        "429": *limited
        "503": *unavailable
    head:
      operationId: headReady
      summary: Readiness probe
      responses: &ready-responses
        "200": {description: The replica is ready.}
        "400": *invalid
        "401": *unauthorized
        "429": *limited
        "503": *unavailable
    options:
      operationId: optionsReady
      summary: Readiness probe
      responses: *ready-responses

  /-/quit:
    put:
      operationId: putQuit
      summary: Shut this replica down; returns 403 without --web.enable-lifecycle
      responses: &quit-responses
        "200": *ok
        "401": *unauthorized
        "403": *forbidden
        "429": *limited
        "503": *unavailable
    post:
      operationId: postQuit
      summary: Shut this replica down; returns 403 without --web.enable-lifecycle
      responses: *quit-responses
    get:
      operationId: getQuit
      summary: Always 405, as in the Pushgateway
      responses:
        "401": *unauthorized
        "405": {$ref: "#/components/responses/NotProvided"}
        "429": *limited
        "503": *unavailable

  /api/v1/admin/wipe:
    put:
      operationId: wipe
      summary: Delete all groups
      parameters: *idempotent
      responses:
        "202": {$ref: "#/components/responses/Deleted"}
        "400": *invalid
        "401": *unauthorized
        "403": *forbidden
        "429": *limited
        "503": *unavailable

  /api/v1/admin/snapshot:
    get:
      operationId: getSnapshot
      summary: Download a snapshot
      parameters:
        - name: consistency
          in: query
          description: With `stale`, export the local state without a quorum. `--read.consistency` has no effect.
          schema: {type: string, enum: [linearizable, stale]}
      responses:
        "200":
          description: A file for `ctl snapshot restore`.
          headers: *read-headers
          content: {application/octet-stream: {}}
        "401": *unauthorized
        "403": *forbidden
        "429": *limited
        "503": *unavailable

  /api/v1/admin/member/add:
    put:
      operationId: addMember
      summary: Add a replica that is waiting to join
      parameters:
        - name: address
          in: query
          required: true
          description: The `--cluster.advertise-address` of that replica. The leader connects to it.
          schema: {type: string, minLength: 1}
      responses: &admin-responses
        "200": *ok
        "400": *invalid
        "401": *unauthorized
        "403": *forbidden
        "409": *conflict
        "429": *limited
        "503": *unavailable

  /api/v1/admin/member/promote:
    put:
      operationId: promoteMember
      summary: Promote a learner to voter
      parameters:
        - {name: member, in: query, required: true, description: A name or node id., schema: {type: string}}
      responses: *admin-responses

  /api/v1/admin/member/remove:
    put:
      operationId: removeMember
      summary: Remove a member
      parameters:
        - {name: member, in: query, required: true, description: A name or node id., schema: {type: string}}
        - {name: force, in: query, description: Remove it even if pushes may stop., schema: {type: boolean}}
      responses: *admin-responses

  /api/v1/admin/member/crash:
    put:
      operationId: crashMember
      summary: Make a member exit with code 137, without a handover
      description: &fault >-
        The member needs `--cluster.enable-faults`, and the cluster must be able to spare it.
        The fault begins 250 ms after it is accepted.
      parameters:
        - &victim {name: member, in: query, required: true, description: A name or node id., schema: {type: string}}
      responses: *admin-responses

  /api/v1/admin/member/silence:
    put:
      operationId: silenceMember
      summary: Freeze a member for a time
      description: *fault
      parameters:
        - *victim
        - {name: duration, in: query, required: true, description: At most `1m`., schema: {type: string}}
      responses: *admin-responses

  /api/v1/admin/leader/transfer:
    put:
      operationId: transferLeadership
      summary: Transfer leadership
      parameters:
        - name: member
          in: query
          description: The name or node id of a voter. By default, the most up-to-date one.
          schema: {type: string}
      responses: *admin-responses

  /api/v1/admin/upgrade/finish:
    put:
      operationId: finishUpgrade
      summary: End the downgrade window
      responses: *admin-responses

  /api/v1/admin/unfence:
    put:
      operationId: unfence
      summary: Lift the fence of this replica
      responses: *admin-responses

  /:
    get:
      operationId: getWebUi
      summary: The web UI
      description: With `view=group`, one parameter `l.NAME` for each grouping label selects the group.
      parameters: &ui-parameters
        - {name: view, in: query, schema: {type: string, enum: [groups, group, cleanup, jobs, status, help], default: groups}}
        - {name: filter, in: query, description: The search text., schema: {type: string}}
        - {name: sort, in: query, description: The column to sort by., schema: {type: string}}
        - {name: from, in: query, description: How many rows to skip., schema: {type: integer, minimum: 0}}
        - {name: reverse, in: query, description: Any value reverses the order., schema: {type: string}}
        - {name: deep, in: query, description: Any value also searches inside metrics., schema: {type: string}}
        - {name: failed, in: query, description: Any value shows only what is failed or overdue or rejected., schema: {type: string}}
        - {name: bare, in: query, description: Any value omits the style and script., schema: {type: string}}
        - {name: match, in: query, description: The search of the clean-up view., schema: {type: string}}
        - {name: metric, in: query, description: How many metrics of the group to skip., schema: {type: integer, minimum: 0}}
        - $ref: "#/components/parameters/older_than"
        - $ref: "#/components/parameters/keep_scheduled"
      responses: &ui-responses
        "200": {description: The page., content: {text/html: {}}}
        "400":
          description: A parameter is invalid.
          headers:
            X-Quorumgate-Error: {$ref: "#/components/headers/Error"}
          content: {text/html: {}, text/plain: {}}
        "401": *unauthorized
        "403": *forbidden
        "404":
          description: The group does not exist.
          headers: &error-headers
            X-Quorumgate-Error: {$ref: "#/components/headers/Error"}
          content: {text/html: {}}
        "429": *limited
        "503": *unavailable

  /status:
    get:
      operationId: getStatusPage
      summary: The web UI
      parameters: *ui-parameters
      responses: *ui-responses

  /static/{path}:
    get:
      operationId: getStaticFile
      summary: Always 404, because the web UI embeds its assets
      parameters: *any-path
      responses: &absent-responses
        "301": {$ref: "#/components/responses/Redirect"}
        "401": *unauthorized
        "404": {$ref: "#/components/responses/NotProvided"}
        "429": *limited
        "503": *unavailable

  /debug/pprof/{path}:
    get:
      operationId: getProfile
      summary: Always 404, because there is no Go profiler
      parameters: *any-path
      responses: *absent-responses

components:
  securitySchemes:
    basic: {type: http, scheme: basic, description: A user of `--web.config.file`.}
    bearer: {type: http, scheme: bearer, description: A token of `--auth.config.file`.}
    certificate: {type: mutualTLS, description: A client certificate.}

  parameters:
    job: {name: job, in: path, required: true, schema: {type: string, minLength: 1}, example: backup}
    consistency:
      name: consistency
      in: query
      description: The default is `--read.consistency`.
      schema: {type: string, enum: [linearizable, stale]}
    max_staleness:
      name: max_staleness
      in: query
      description: The oldest state that a stale read accepts, up to 24h. The default is `--read.max-staleness`.
      schema: {type: string, pattern: "^[0-9]+(ms|s|m|h)?$"}
      example: 30s
    match:
      name: match[]
      in: query
      description: >-
        Selectors on the grouping key, of which one must match. `match` is an alias. Regular expressions have Go's
        syntax. `+` is a space in a form-encoded selector, and a plus in a literal one; an ambiguous request gets 400,
        so write `%20` or `%2B`.
        A compiled expression may have 2 MiB, and only four may exceed 256 KiB. For each group, the length of an
        expression times the length of the label value may be 10 million. For all groups that are created while a
        deletion runs, these products may total 100 million; beyond that, the deletion gets 400 and can be retried.
      schema: {type: array, items: {type: string}}
      example: ['{job="ci"}']
    older_than:
      name: older_than
      in: query
      description: Select only groups that have had no push for this long. 0 counts as no age.
      schema: {type: string, pattern: "^(0|([0-9.]+(ms|s|m|h|d|w|y))+)$"}
      example: 7d
    pushed_before:
      name: pushed_before
      in: query
      description: Select only groups whose last push was before this time.
      schema: {type: string, format: date-time}
    keep_scheduled:
      name: keep_scheduled
      in: query
      description: Exclude groups that have their own TTL, a rule with the TTL `never`, or an expected push.
      schema: {type: boolean}
    Idempotency-Key:
      name: Idempotency-Key
      in: header
      description: >-
        A retry with the same key and body takes effect only once. Another request with that key takes effect too, except
        that an addition gets 422. A key is scoped to the principal, for an addition the method, the mode
        (replace, add or set), and the group or query; label order and base64 in the path make no difference. A push
        that adds or sets series gets a warning if it repeats a key. A remembered request takes 35 to 200 bytes of
        memory.
      schema: {type: string}
    X-Pushgateway-TTL:
      name: X-Pushgateway-TTL
      in: header
      description: Delete the group this long after its last push.
      schema: {$ref: "#/components/schemas/Period"}
      example: 1h
    X-Pushgateway-Expect-Every:
      name: X-Pushgateway-Expect-Every
      in: header
      description: >-
        Set `push_overdue` to 1 after this long without a successful push. The gauge replaces a pushed `push_overdue` in
        its group, and removes those of other groups that have another type or the same labels.
      schema: {$ref: "#/components/schemas/Period"}
      example: 25h
    X-Quorumgate-Import:
      name: X-Quorumgate-Import
      in: header
      description: >-
        Makes the push an import, whose rejection does not mark the group as failed. The suffix `;aggregated` marks the
        group as added to. An import ignores `--add.jobs`, and gets 400 below `/add`, `/set` and `/sum`.
        With `timed-merge` and `timed-replace`, the body begins with a line of Unix times in nanoseconds, separated by
        spaces. They are the group's creation, its last successful and its last failed push (0 for never), and the push
        of each metric in the order of their names. The group keeps these times. `timed-merge` stores only what is
        newer than an existing group, and gets 412 if that is nothing.
      schema: {type: string, pattern: "^(if-absent|replace|timed-merge|timed-replace)(;aggregated)?$"}
    X-Quorumgate-Import-Source:
      name: X-Quorumgate-Import-Source
      in: header
      description: >-
        With `pushgateway`, a `timed-merge` omits what was pushed before the group was deleted here, and gets 410 if
        that is everything.
      schema: {type: string}
    X-Quorumgate-Run:
      name: X-Quorumgate-Run
      in: header
      description: >-
        Makes an ordinary push keep what additions and OTLP have stored in its group. Such a push is accepted in an
        aggregated group.
        With ENDED-SENT, as for a late result, a retried success does not replace a newer result; only the difference
        between the two times counts here.
        A request that is delayed in transit can still replace a newer result. A retried failure is always stored. If
        the job matches `--add.jobs`, a retried or spooled success does not replace any result that arrived after its
        command ended.
      schema: {type: string}
    Content-Encoding:
      name: Content-Encoding
      in: header
      description: Optional, because compressed bodies are also recognised by their first bytes.
      schema: {type: string, enum: [identity, gzip, snappy]}
    X-Prometheus-Scrape-Timeout-Seconds:
      name: X-Prometheus-Scrape-Timeout-Seconds
      in: header
      description: >-
        Shortens `--read.timeout`, so that an error reaches the scraper in time. The scrape fails 0.5 s before this
        timeout.
      schema: {type: number}

  requestBodies:
    Metrics:
      description: The metrics. Every content type but delimited protobuf is read as text.
      content:
        text/plain:
          schema: {type: string}
          example: |
            # TYPE backup_size_bytes gauge
            backup_size_bytes 1.2e9
        application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; encoding=delimited:
          schema: {type: string, format: binary}
    Export:
      description: An `ExportMetricsServiceRequest`, as OTLP specifies it.
      content:
        application/json:
          schema: {type: object}
          example:
            resourceMetrics:
              - resource: {attributes: [{key: service.name, value: {stringValue: mailer}}]}
                scopeMetrics:
                  - metrics:
                      - name: emails.sent
                        sum: {aggregationTemporality: 1, isMonotonic: true, dataPoints: [{asInt: "2"}]}
        application/x-protobuf:
          schema: {type: string, format: binary}

  headers:
    Index: {required: true, description: The log index that the response reflects., schema: {type: integer}}
    Term: {required: true, description: The Raft term., schema: {type: integer}}
    Replica: {required: true, description: The name of the responding replica., schema: {type: string}}
    Staleness: {description: "For a stale read, the most seconds that the state can be old.", schema: {type: number}}
    Import: {description: Repeats the request header., schema: {type: string, pattern: "^(if-absent|replace|timed-merge|timed-replace)(;aggregated)?$"}}
    Error:
      required: true
      description: A stable error code, and whether the request was applied.
      schema: {type: string, pattern: "^[a-z_]+; applied=(no|unknown|yes)$"}

  responses:
    Text: {description: Success., content: &text {text/plain: {}}}
    Stored:
      description: A majority has the push on disk. The body is empty, or has lines that start with `warning:`.
      headers: &push-headers
        X-Quorumgate-Index: {$ref: "#/components/headers/Index"}
        X-Quorumgate-Term: {$ref: "#/components/headers/Term"}
        X-Quorumgate-Replica: {$ref: "#/components/headers/Replica"}
        X-Quorumgate-Import: {$ref: "#/components/headers/Import"}
    Unchecked:
      description: >-
        Replaces 200 with `--push.disable-consistency-check`. The push is committed, but not necessarily stored;
        see "202 does not mean stored" in api.md.
      headers: *push-headers
    Deleted:
      description: >-
        The deletion is committed, or there was nothing to delete. The body is empty, or has a warning. A client that
        may `read` is warned if only other groups of the job exist, unless the request is a retry, or the replica cannot
        confirm that before the commit.
      headers:
        X-Quorumgate-Index: &integer-header {schema: {type: integer}}
        X-Quorumgate-Term: *integer-header
        X-Quorumgate-Replica: &string-header {schema: {type: string}}
    Groups:
      description: The selected groups.
      headers: *read-headers
      content:
        application/json:
          schema:
            type: object
            required: [status, data]
            properties: {status: {const: success}, data: {$ref: "#/components/schemas/GroupList"}}
    Redirect:
      description: The path is not canonical. Nothing was changed.
      headers:
        Location: {required: true, schema: {type: string}}
    Invalid:
      description: The request is malformed, or the push is inconsistent.
      headers: &rejection-headers
        X-Quorumgate-Error: {$ref: "#/components/headers/Error"}
        X-Quorumgate-Index: *integer-header
        X-Quorumgate-Term: *integer-header
        X-Quorumgate-Replica: *string-header
        X-Quorumgate-Import: {$ref: "#/components/headers/Import"}
      content: *text
    Unauthorized:
      description: Credentials are missing or wrong.
      headers:
        X-Quorumgate-Error: {$ref: "#/components/headers/Error"}
        WWW-Authenticate: {required: true, schema: {type: string}}
      content: *text
    Forbidden:
      description: >-
        The client may not do this, or a browser has sent the change for another site's page. `Sec-Fetch-Site` shows that,
        or else an `Origin` that matches none of `Host`, `X-Forwarded-Host` and `--web.external-url`, unless the request
        has the web UI's header `X-Quorumgate-Web-UI`.
      headers:
        X-Quorumgate-Error: {$ref: "#/components/headers/Error"}
        WWW-Authenticate: {description: Sent if a bearer token lacks the permission., schema: {type: string}}
      content: *text
    NotProvided: {description: The route exists only for compatibility., headers: *error-headers, content: *text}
    TooSlow: {description: The body was sent too slowly., headers: *error-headers, content: *text}
    Conflict: {description: The cluster's state does not allow this., headers: *error-headers, content: *text}
    GroupDeleted: {description: The group was deleted after its last push at a Pushgateway., headers: *rejection-headers, content: *text}
    GroupExists: {description: An `if-absent` import found the group., headers: *rejection-headers, content: *text}
    KeyReused: {description: An earlier addition had this `Idempotency-Key`., headers: *rejection-headers, content: *text}
    TooLarge: {description: The push exceeds a size limit., headers: *error-headers, content: *text}
    RateLimited: {description: The rate limit is exceeded., headers: *error-headers, content: *text}
    Failed: {description: The replica or its disk has failed., headers: *error-headers, content: *text}
    Full: {description: The state is at its limit or the disk is full., headers: *rejection-headers, content: *text}
    Unavailable:
      description: The replica cannot serve the request now. A change may still take effect unless `applied=no`.
      headers: &retry-headers
        X-Quorumgate-Error: {$ref: "#/components/headers/Error"}
        Retry-After: *integer-header
      content: *text
    ApiError:
      description: An error of the JSON API. It is plain text if the request is rejected before it reaches the route.
      headers: *retry-headers
      content:
        application/json:
          schema:
            type: object
            required: [status, errorType, error]
            properties:
              status: {const: error}
              errorType: {enum: [bad_data, forbidden, unavailable, internal]}
              error: {type: string}
        text/plain: {}
    Exported:
      description: A majority has the export on disk, except for the points that `partialSuccess` counts.
      headers:
        X-Quorumgate-Index: *integer-header
        X-Quorumgate-Term: *integer-header
        X-Quorumgate-Replica: *string-header
      content:
        application/json:
          schema:
            type: object
            properties:
              partialSuccess:
                type: object
                required: [rejectedDataPoints, errorMessage]
                properties: {rejectedDataPoints: {type: string, pattern: "^[0-9]+$"}, errorMessage: {type: string}}
        application/x-protobuf: {}
    OtlpError:
      description: An error as a `google.rpc.Status`. After a 503, retry with the same body.
      headers:
        X-Quorumgate-Error: {$ref: "#/components/headers/Error"}
        X-Quorumgate-Index: *integer-header
        X-Quorumgate-Term: *integer-header
        X-Quorumgate-Replica: *string-header
        Retry-After: *integer-header
        WWW-Authenticate: *string-header
      content:
        application/json:
          schema: {type: object, required: [code, message], properties: {code: {type: integer}, message: {type: string}}}
        application/x-protobuf: {}

  schemas:
    Period: {type: string, pattern: "^(never|0|([0-9.]+(ms|s|m|h|d|w|y))+)$", description: At most 100y.}
    Time: {type: string, format: date-time}
    Count: {type: integer, minimum: 0}
    NodeId: {type: string, pattern: "^[0-9a-f]{16}$"}
    Digest: {type: string, pattern: "^[0-9a-f]{32}$"}
    Strings: {type: object, additionalProperties: {type: string}}

    GroupMetrics:
      description: Every other member is a metric family. A family replaces a fixed member of the same name.
      type: object
      required: [labels, last_push_successful]
      properties:
        labels: {anyOf: [&strings {$ref: "#/components/schemas/Strings"}, &family {$ref: "#/components/schemas/Family"}]}
        last_push_successful: {anyOf: [{type: boolean}, *family]}
        aggregated: {anyOf: [{const: true}, *family]}
        expires_at: {anyOf: [&time {$ref: "#/components/schemas/Time"}, *family]}
        expected_by: {anyOf: [*time, *family]}
      additionalProperties: *family
    Family:
      type: object
      required: [time_stamp, type, metrics]
      properties:
        time_stamp: *time
        type: {enum: [COUNTER, GAUGE, SUMMARY, UNTYPED, HISTOGRAM, GAUGE_HISTOGRAM]}
        help: {type: string}
        metrics: {type: array, items: {$ref: "#/components/schemas/Metric"}}
    Metric:
      description: Numbers are strings, such as `1.2e+09`, `NaN` or `+Inf`.
      type: object
      required: [labels]
      properties:
        labels: *strings
        value: {type: string}
        count: {type: string}
        sum: {type: string}
        quantiles: *strings
        buckets:
          oneOf:
            - *strings
            - description: >-
                The buckets of a native histogram, as boundary rule, lower bound, upper bound and count. Rule 0 includes
                the upper bound, 1 the lower bound, and 3 both.
              type: array
              items:
                type: array
                prefixItems: [{enum: [0, 1, 3]}, {type: string}, {type: string}, {type: string}]
                minItems: 4
                maxItems: 4

    GroupList:
      type: object
      properties:
        dry_run: {type: boolean, description: Only for a deletion.}
        count: &count {$ref: "#/components/schemas/Count"}
        kept: {type: integer, minimum: 0, description: How many groups `keep_scheduled` excluded.}
        kept_until_upgraded: {type: integer, minimum: 0, description: How many of those only an unfinished upgrade excluded. Only 0.5.0 sends it.}
        groups: {type: array, items: {$ref: "#/components/schemas/Group"}}
        warning: {type: string, description: Why `groups` is missing after a successful deletion.}
    Group:
      type: object
      required: [labels]
      properties:
        labels: *strings
        aggregated: {const: true, description: Present if the group has been added to.}
        imported: {const: true, description: Present if the group has only the pushes of another gateway.}
        last_push: *time
        last_push_successful: {type: boolean}
        problems:
          type: array
          description: The last run has `failed`, a push is `overdue`, or a push was `rejected`. Absent if empty.
          items: {type: string}
        series: *count
        expires_at: *time
        scheduled: {type: boolean, description: Whether `keep_scheduled` would keep the group.}
        ttl: {$ref: "#/components/schemas/Period"}
        expect_every: {$ref: "#/components/schemas/Period"}
        expected_by: *time
        overdue: {type: boolean}
        runs:
          type: object
          required: [summary, successes, failures, lapses, consecutive_failures, list]
          properties:
            summary: {type: string}
            successes: {type: integer}
            failures: {type: integer}
            lapses: {type: integer}
            consecutive_failures: {type: integer}
            failing_since: {anyOf: [*time, {type: "null"}]}
            last_success: {anyOf: [*time, {type: "null"}]}
            list:
              type: array
              items:
                type: object
                required: [start, duration_seconds, outcome, host]
                properties:
                  start: *time
                  duration_seconds: {type: number}
                  outcome: {type: string, enum: [running, success, failure, lost]}
                  exit_code: {type: [integer, "null"]}
                  host: {type: string}

    Usage:
      type: object
      required: [total, jobs]
      properties:
        total:
          type: object
          required: [jobs, bytes, series, groups]
          properties: {jobs: *count, bytes: *count, series: *count, groups: *count, writers: *count, writer_series: *count}
        jobs:
          type: array
          items:
            type: object
            required: [job, bytes, series, groups, pushes, refused, aggregated_groups]
            properties:
              job: {type: string}
              bytes: *count
              series: *count
              groups: *count
              pushes: *count
              refused: *count
              aggregated_groups: *count
              writer_series: *count
              series_limit: {type: integer, minimum: 1, description: Absent if the job's series are unlimited.}
              groups_limit: {type: integer, minimum: 1, description: Absent if the job's groups are unlimited.}
        limits_enforced:
          type: boolean
          description: Absent unless limits per job are configured. False while the cluster writes an older log format.
        shared_limits:
          type: array
          description: The limits that all jobs share, the fullest first. Empty for a client that may read only some groups.
          items:
            type: object
            required: [limit, used, capacity]
            properties:
              limit: {type: string, enum: [memory, volume, groups, series, state-bytes, writer-series]}
              used: *count
              capacity: *count
              job: {type: string, description: "From half of the capacity on, the job that fills it. If `jobs` is above 1, a prefix and `*`."}
              jobs: *count
              job_percent: {type: integer, description: The share of those jobs in what is stored.}

    Status:
      type: object
      required: [build_information, flags, start_time]
      properties:
        build_information: *strings
        flags: *strings
        start_time: *time

    Cluster:
      type: object
      required: [replica, cluster_id, leader, term, applied_index, digest, healthy, voters_wanted, failure_tolerance, members]
      properties:
        replica: {type: string}
        cluster_id: {type: string, description: Empty while there is no cluster.}
        leader: {type: string, description: Empty while there is no leader.}
        term: *count
        applied_index: *count
        digest: &digest {$ref: "#/components/schemas/Digest"}
        checkpoint:
          description: The digest at the last index that is a multiple of 128.
          type: object
          required: [applied_index, digest]
          properties: {applied_index: *count, digest: *digest}
        log:
          type: object
          required: [purged_index, snapshot_index, committed_index, last_index, vote_term]
          properties: {purged_index: *count, snapshot_index: *count, committed_index: *count, last_index: *count, vote_term: *count}
        healthy: {type: boolean, description: Whether a quorum follows a leader.}
        voters_wanted: {type: integer, minimum: 0, description: The target voter count; 0 means any number.}
        failure_tolerance: *count
        incarnation: *count
        failover:
          type: object
          description: The last change of leader that this replica has seen, with the previous leader's term.
          required: [term, cause]
          properties: {term: *count, cause: {type: string, enum: [handover, crash, silent_loss]}}
        memory:
          type: object
          description: The memory of the stored data, the most that the smallest voter has for it, and that voter's limit.
          required: [used_bytes, capacity_bytes, limit_bytes]
          properties: {used_bytes: *count, capacity_bytes: *count, limit_bytes: *count}
        waits_for: {type: string, description: Why the replica is not part of a cluster yet.}
        fenced: {type: boolean, description: "Present while the replica has a fence to lift."}
        id: {$ref: "#/components/schemas/NodeId"}
        address: {type: string}
        troubles:
          description: The health conditions, the most severe first.
          type: array
          items:
            type: object
            required: [reason, severity, text, remedy]
            properties:
              reason: {type: string}
              severity: {enum: [critical, warning]}
              text: {type: string}
              remedy: {type: string}
        notices:
          description: Risks that do not make the cluster less healthy, such as `shared_node`, `plaintext_peer` and `kubernetes_api`.
          type: array
          items:
            type: object
            required: [reason, severity, text, remedy]
            properties:
              reason: {type: string}
              severity: {enum: [notice]}
              text: {type: string}
              remedy: {type: string}
        members: {type: array, items: {$ref: "#/components/schemas/Member"}}
        stored_members:
          description: The members according to the disk, while a restarted replica waits for them and `members` is empty.
          type: array
          items: {$ref: "#/components/schemas/Member"}
        upgrade:
          type: object
          required: [log_format, newest_log_format, state]
          properties:
            log_format: *count
            newest_log_format: *count
            state: {enum: [finished, waiting_for_member, downgrade_window]}
            waiting_for: {type: string}
            downgrade_window_ends_at: *time
        socket: {type: string, description: The Unix socket that stands in for the peer port.}
    Heartbeats:
      description: The `data` of `/-/heartbeats` on the internal listener. Only a leader with a quorum lists members.
      type: object
      required: [responding, silent]
      properties:
        responding: {type: array, items: {type: string}}
        silent: {type: array, items: {type: string}}
    Member:
      type: object
      required: [name, id, address, role, voter, reachable, version]
      properties:
        name: {type: string}
        id: {$ref: "#/components/schemas/NodeId"}
        address: {type: string}
        role: {enum: [leader, follower, learner]}
        voter: {type: boolean}
        reachable: {type: boolean}
        cause: {enum: [unreachable, dns, link, lag, disk, space, stopped], description: Why the member does not count as up.}
        detail: {type: string, description: "Why the member is unreachable, does not replicate, or does not vote."}
        since: *time
        evidence:
          type: object
          description: What decides whether the member counts for a quorum. Later versions may add faults.
          required: [links, disk_full, stopping, unsteady]
          properties:
            fault: {type: string, description: "Its own fault, such as `disk_writes`."}
            links: {type: object, additionalProperties: {type: string}, description: "The faults of its links, by the other member's id."}
            disk_full: {type: boolean, description: It has too little space to accept pushes as the leader.}
            stopping: {type: boolean}
            unsteady: {type: boolean, description: "It has failed repeatedly, and has not been up for 10 s."}
        match_index: *count
        lag: *count
        applied_index: *count
        digest: *digest
        version: {type: string}
        tls_mode: {type: string, description: "The `--cluster.tls.mode` in effect, or `off`. Omitted if it is unknown."}
