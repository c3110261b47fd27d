/* reported_lost_files: the cluster's list of the files whose loss has been reported
 * (protocol/checks.md#automatic-checks), as a sequence of hashes of FILEIDs. Pure. */
#ifndef TOYSTORE_RULES_REPORTED_LOST_FILES_H
#define TOYSTORE_RULES_REPORTED_LOST_FILES_H

#include "base/base.h"
#include "toystore/toystore.h"

#define KEY_CHECK_LOST ".toystore/config/check-lost"

enum { REPORTED_ID_SIZE = 8, REPORTED_IDS_MAX = TOYSTORE_VALUE_SIZE_MAX / REPORTED_ID_SIZE };

struct reported_id {
    /* Hash of a FILEID; its lowest bit is set if the file is lost in the live tree too. */
    uint8_t bytes[REPORTED_ID_SIZE];
};

/* Returns the id of the file to which the lost record, chunk or extent page `key` belongs. */
struct reported_id reported_id_of(struct slice key, bool is_live);
/* Returns true if `list`, of the files reported lost, has `id`. The report of a live file also
 * covers its loss in snapshots. */
bool reported_files_cover(struct slice list, struct reported_id id);

#endif
