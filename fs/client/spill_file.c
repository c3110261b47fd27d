/* The scratch space of this process; see spill_file.h. */
#include "client/spill_file.h"

#include "client/client.h"
#include "io/temporary_file.h"

static struct temporary_file file;
static struct scratch space;

struct scratch *spill_space(void)
{
    if (space.file == NULL) {
        temporary_file_init(&file, NULL);
        scratch_init(&space, SCRATCH_BUFFER_SIZE);
        space.file = &file.file;
    }
    return &space;
}

bool spill_has_failed(void)
{
    static bool is_printed;
    if (space.error < 0 && !is_printed) {
        char why[300];
        scratch_explain(&space, why, sizeof why);
        client_complain("TMPDIR", why);
        is_printed = true;
    }
    return space.error < 0;
}
