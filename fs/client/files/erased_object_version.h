/* Distinguishes an S3 object version that was erased on purpose from a lost one. A snapshot's
 * version list still names a version whose data `toystore history --forget` has erased, so that
 * command also enters the version's identity in the history settings, for as long as such a
 * snapshot exists. */
#ifndef TOYSTORE_FS_CLIENT_FILES_ERASED_OBJECT_VERSION_H
#define TOYSTORE_FS_CLIENT_FILES_ERASED_OBJECT_VERSION_H

#include "client/connection/remote.h"

/* Returns true if `history --forget` erased this object version; false also if the read fails. */
bool version_is_forgotten(struct remote *remote, const struct toystore_op *identity);

#endif
