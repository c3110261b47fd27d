/* Reports what an automatic snapshot omits; see snapshot_omissions.h. */
#include "client/settings/snapshot_omissions.h"

#include "fs/core/store/json_report_decode.h"

bool snapshot_is_complete(struct remote *remote, uint64_t time_us)
{
    struct snapshots_report *report = REMOTE_FETCH(snapshots_report, remote, "moments", "");
    bool complete = false;
    for (size_t i = 0; report != NULL && i < report->moments.count; i++)
        if (report->moments.items[i].us == time_us)
            complete = field_or(report->moments.items[i].complete, false);
    report_free(report);
    return complete;
}

void omissions_print(const char *path)
{
    report_path(path, "files that were created here with snapshots off are omitted, because this "
                      "snapshot is automatic; named snapshots and backups without --at have them");
}
