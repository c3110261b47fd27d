/* The value of the attribute toystore.mount; see cluster_identity_xattr.h. */
#include "mount/cluster_identity_xattr.h"

#include "fs/core/store/json_report_decode.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

char *identity_json(struct toystore *node, const char *secret_file, uint64_t ino)
{
    struct status_report *status = REPORT_TAKE(status_report, toystore_report(node, "status"));
    char *result = NULL;
    if (status == NULL)
        return NULL;
    json_t *path = secret_file ? json_string(secret_file) : NULL; /* NULL if not UTF-8 */
    json_t *identity = json_pack("{ssssso}", "cluster", status->cluster, "rpc_address",
                                 status->rpc_address, "secret_file", path ? path : json_string(""));
    /* Jansson has no unsigned 64-bit integers, so the inode number is added as text. */
    char *members = identity ? json_dumps(identity, JSON_EMBED) : NULL;
    if (members && asprintf(&result, "{%s, \"ino\": %" PRIu64 "}", members, ino) < 0)
        result = NULL;
    free(members);
    json_decref(identity);
    report_free(status);
    return result;
}
