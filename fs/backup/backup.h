/* toystore backup: writes a directory tree to a tar archive while the cluster is in use. */
#ifndef TOYSTORE_FS_BACKUP_BACKUP_H
#define TOYSTORE_FS_BACKUP_BACKUP_H

#include "backup/index.h"
#include "backup/tar_output.h"
#include "cli/cli.h"

struct backup_request {
    const char *command;   /* for messages */
    const char *file;      /* local; "-" is standard output */
    const char *directory; /* in the store */
    struct index *index;   /* as for passes_run(); its link is the archive's */
    /* Appended to the name of an archive from which unreadable files are missing. */
    const char *incomplete_suffix;
    /* Runs when a complete archive is synced, before it gets its name. Returns an exit status;
     * any but EXIT_DONE discards the archive. */
    int (*before_publish)(void *arg, const struct tar_output *output);
    void *arg;
};

/* Archives the snapshot that the remote shows. If it shows none, takes one if possible, and
 * otherwise archives the current files. Returns an exit status, and sets *ret_written if an archive
 * was published, complete or not. */
int backup_write(struct cli *cli, const struct backup_request *request, bool *ret_written);

#endif
