/* Reports a mount's open files to its node; see open_files.h. */
#include "mount/open_files.h"

#include "fs/core/locks/mount_lock_report.h"
#include "fs/core/requests/fs.h"

#include "io/is_file_open_callback.h"
#include "embed/node_state_accessors.h"
#include "embed/node_thread.h"

static bool is_open(void *arg, const struct toystore_op *file)
{
    return fs_process_has_file_open(arg, file);
}

static void report_locks(void *arg, struct slice from, struct buf *out)
{
    locks_report(arg, from, out);
}

void open_files_report(struct toystore *node, struct fs *fs)
{
    open_files_hook_set(node->driver, is_open, fs);
    node_set_lock_report(node, report_locks, fs);
}

static bool may_be_open(void *arg, const struct toystore_op *file)
{
    (void)arg;
    (void)file;
    return true;
}

void open_files_assume_all(struct toystore *node)
{
    open_files_hook_set(node->driver, may_be_open, NULL);
}
