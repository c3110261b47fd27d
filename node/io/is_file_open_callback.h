/* is_file_open_callback: lets the node ask a file layer in its process whether a file is open, so
 * that other nodes keep the chunks of open unlinked files. loop.c implements it. */
#ifndef TOYSTORE_IO_IS_FILE_OPEN_CALLBACK_H
#define TOYSTORE_IO_IS_FILE_OPEN_CALLBACK_H

#include <toystore/toystore.h>

struct driver;

/* Sets the callback that returns whether a file is open in this process. Call this on the node's
 * thread, where `is_open` runs too. The callback must not call into the node. */
void open_files_hook_set(struct driver *driver,
                         bool (*is_open)(void *arg, const struct toystore_op *file), void *arg);

#endif
