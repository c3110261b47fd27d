/* reported_lost_files: see reported_lost_files.h. */
#include "core/check/reported_lost_files.h"

#include "core/check/check_priv.h"

void reported_files_get(struct core *core, ask_done_fn *done)
{
    check_get(core, KEY_CHECK_LOST, done, 0);
}

void reported_files_put(struct core *core, struct slice list, ask_done_fn *done)
{
    check_put(core, KEY_CHECK_LOST, list, done, 0);
}

struct slice reported_files_of(const struct toystore_result *result)
{
    bool exists = result->status == TOYSTORE_OK && result->version_count > 0;
    return exists ? slice_public(result->versions[0].value) : slice_of(NULL, 0);
}
