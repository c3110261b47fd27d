/* Finds the identity of a directory, by which quotas and storage classes refer to it. */
#ifndef TOYSTORE_FS_CLIENT_FILES_DIRECTORY_IDENTITY_H
#define TOYSTORE_FS_CLIENT_FILES_DIRECTORY_IDENTITY_H

#include "base/buf.h"
#include "client/files/lookup.h"
#include "wire/types.h"

struct directory {
    /* Result of resolving the path; its error says why no directory was found. */
    struct lookup lookup;
    struct op_id file;
    struct buf prefix;
};

/* Reads the directory's record from a majority. Prints nothing. The caller frees *ret whatever the
 * result. */
bool directory_find(struct store_client *client, const char *path, struct directory *ret);
/* Returns true if the path is known to lead to no directory, and false if the lookup merely
 * failed. */
bool directory_is_gone(const struct directory *directory);
void directory_free(struct directory *directory);
/* Returns true if the directory `file` is known not to be at `path`. If that cannot be checked,
 * prints a warning about the `setting`, such as "quota". */
bool directory_has_moved(struct store_client *client, const struct op_id *file, struct slice path,
                         const char *setting);

#endif
