/* backup_mirror_loss_guard: keeps a mirror or an incremental backup from passing on a loss as a
 * deletion.
 *
 * A file whose data is lost is still listed, and fails the copy by being unreadable. A lost name
 * looks exactly like a deletion. Until a loss is acknowledged, it therefore stops each copy that
 * would remove a name that the loss may have taken (lost_or_deleted_paths.h). A loss without paths
 * may also have set any file back, so it stops every copy. After the acknowledgement a copy runs,
 * but keeps such names (backup/write/lost_path_retention.h, mirror/send/lost_file_retention.h).
 *
 * The checks return EXIT_DONE, or print the reason and return EXIT_NO, or EXIT_NO_QUORUM if they
 * cannot tell. `copy` is "mirror" or "backup". */
#ifndef TOYSTORE_FS_CLIENT_LOSSES_BACKUP_MIRROR_LOSS_GUARD_H
#define TOYSTORE_FS_CLIENT_LOSSES_BACKUP_MIRROR_LOSS_GUARD_H

#include "client/client.h"
#include "client/losses/lost_or_deleted_paths.h"

/* Refuses a mirror or backup if an unacknowledged data loss may affect any file at all. */
int loss_guard_check(struct store_client *client, const char *copy);
/* Refuses a mirror or backup if an unacknowledged data loss may be why a path in `removals` is
 * missing from the source, or may affect any file. Call it after listing the files, before the
 * first change. It first records the losses spooled on this machine, and waits a few seconds for
 * members to record theirs. */
int loss_guard_check_removals(struct store_client *client, const char *copy,
                              const struct removals *removals);

/* Gets the id of the last acknowledged data loss, or 0 if none. Returns an exit status. */
int loss_guard_last_acknowledged(struct store_client *client, const char *copy, uint64_t *ret_id);
/* Sets *ret_may_explain if a data loss that was acknowledged after loss `id` may be why one of the
 * paths in `removals` is missing. Call it after loss_guard_check_removals(). */
int loss_guard_check_acknowledged(struct store_client *client, const char *copy, uint64_t id,
                                  const struct removals *removals, bool *ret_may_explain);
/* Sets *ret_is_outdated if a data loss acknowledged after loss `id` may have rolled files back. */
int loss_guard_check_outdated(struct store_client *client, const char *copy, uint64_t id,
                              bool *ret_is_outdated);

/* Checks silently whether paths in `removals` may have been lost and not deleted. With TOYSTORE_OK,
 * *ret_number is the last data loss that may explain one or lists no paths, or 0. */
enum toystore_status loss_guard_find(struct store_client *client, const struct removals *removals,
                                     unsigned long long *ret_number);

#endif
