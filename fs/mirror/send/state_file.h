/* The sender's state file on the local disk, which is also the lock between runs. */
#ifndef TOYSTORE_FS_MIRROR_SEND_STATE_FILE_H
#define TOYSTORE_FS_MIRROR_SEND_STATE_FILE_H

#include "mirror/format/sender_state.h"
#include "system/trusted_path.h"

struct state_file {
    const char *name; /* the state file's path; borrowed */
    /* Location of the file, or of its target if `name` is a symbolic link. */
    struct trusted_entry entry;
    int fd; /* the open file, which is locked until it is closed */
    struct state state;
};

/* Opens, locks and reads the state file of a mirror of `directory`. A missing or empty file gives a
 * new mirror. Stops the run (run_context.h) if the file is in use, or is something else. */
void state_file_open(struct state_file *file, const char *name, const char *directory);
/* Writes file->state durably. */
void state_file_save(const struct state_file *file);
void state_file_close(struct state_file *file);

#endif
