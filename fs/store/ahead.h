/* ahead: what somebody is about to ask for is asked for beside what he waits for now. The node
 * remembers what it is shown for some two seconds, so his own question is answered at once. */
#ifndef TOYSTORE_FS_STORE_AHEAD_H
#define TOYSTORE_FS_STORE_AHEAD_H

#include "store/fs_priv.h"

/* So long the node may remember it, at least where nobody changes it. */
enum { REMEMBERED_MS = 1800 };

void ahead_name(struct fs *fs, struct slice key);
void ahead_record(struct fs *fs, const struct toystore_op *file);
void ahead_home(struct fs *fs, const struct toystore_op *directory);
void ahead_names(struct fs *fs, struct slice directory);

/* The answer to a request may be on its way: then `go_on` is called when it is there, or is late,
 * never from inside, with no error; false: nobody has asked for it. */
bool ahead_wait(struct fs *fs, const struct toystore_request *request,
                void (*go_on)(void *arg, int error), void *arg);

#endif
