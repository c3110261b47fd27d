/* MinIO's health routes, which need no signature. /minio/health/live says that this server answers.
 * The others say what /.toystore/health says: whether reads and writes would reach their quorums.
 */
#include "http/quorum_probe.h"
#include "s3/request_state.h"

static void health_on_probed(void *arg, const struct toystore_result *result)
{
    if (quorum_probe_succeeded(result))
        s3_reply(arg, 200);
    else
        s3_fail(arg, S3_SERVICE_UNAVAILABLE);
}

void s3_health(struct s3_request *request)
{
    struct s3_exchange *exchange = s3_exchange_of(request);
    const struct store_face *face = s3_face(request);
    struct toystore_request probe;
    s3_reply_header(request, "Cache-Control", "no-store");
    if (strcmp(exchange->head.path, S3_HEALTH_PATH "live") == 0)
        s3_reply(request, 200);
    else if (!quorum_probe_prepare(exchange->server->node, &probe) ||
             face->submit(face->arg, &probe, health_on_probed, request) < 0)
        s3_fail(request, S3_SERVICE_UNAVAILABLE);
}

void s3_health_head(struct s3_request *request)
{
    s3_health(request);
}
