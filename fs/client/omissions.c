/* Reports what an automatic snapshot omits; see omissions.h. */
#include "client/omissions.h"

#include <jansson.h>
#include <stdlib.h>

bool snapshot_is_complete(struct remote *remote, uint64_t time_us)
{
    enum toystore_status status = TOYSTORE_UNAVAILABLE;
    char *text = NULL;
    bool answered = remote_report(remote, "moments", slice_str(""), &status, &text);
    json_t *report = answered && status == TOYSTORE_OK && text ? json_loads(text, 0, NULL) : NULL;
    const json_t *snapshots = json_object_get(report, "moments");
    bool complete = false;
    for (size_t i = 0; i < json_array_size(snapshots); i++) {
        const json_t *snapshot = json_array_get(snapshots, i);
        if ((uint64_t)json_integer_value(json_object_get(snapshot, "us")) == time_us)
            complete = json_is_true(json_object_get(snapshot, "complete"));
    }
    json_decref(report);
    free(text);
    return complete;
}

void omissions_print(const char *path)
{
    report_path(path, "files that were created here with snapshots off are omitted, because this "
                      "snapshot is automatic; named snapshots and backups without --at have them");
}
