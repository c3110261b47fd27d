/* orphan_sweep_saved_state: the stored state of the sweep, so that a restart repeats little: a mark
 * for each retired session, and the record META_SWEPT with the position of a pass and the files
 * that it has kept. Write marks and record in one batch. An older release reads only the layout in
 * that record, drops the rest when it writes it, and takes every mark but MARK_SWEPT for
 * MARK_NOTED. */
#ifndef TOYSTORE_CORE_SWEEP_ORPHAN_SWEEP_SAVED_STATE_H
#define TOYSTORE_CORE_SWEEP_ORPHAN_SWEEP_SAVED_STATE_H

#include "core/retire/retire_priv.h"

/* Returns true if the sweep stores its position, so that it can resume after a restart. Before
 * protocol version 6 it does not, because a session that is stored as swept (MARK_SWEPT) must stay
 * so: see sweep_was_swept(). */
bool sweep_is_resumable(const struct core *core);
/* Sets the sweep state of the retired session with this index, and adds the change to `batch`. */
void sweep_mark(struct core *core, struct batch *batch, size_t index, enum retire_mark mark);
/* Returns the index in core->retire->marks of the first retired session in state `mark`, or
 * SIZE_MAX. Searches only the sessions that garbage collection covers: those below sweep.upto. */
size_t sweep_find_mark(const struct core *core, enum retire_mark mark);
/* Commits `batch`. If `with_record`, first adds the sweep's position (META_SWEPT) to it. */
void sweep_commit(struct core *core, struct batch *batch, bool with_record);

void file_list_add(struct file_list *list, const struct op_id *file);
/* Frees the list of FILEIDs, and leaves it empty. With `is_incomplete`, it then stands for all
 * files. */
void file_list_reset(struct file_list *list, bool is_incomplete);
void file_list_add_all(struct file_list *list, const struct file_list *more);

/* Records that a repair's sweep has handled the keys before `position`, and which of their files
 * the running pass has kept. Takes ownership of `position`; NULL clears the progress.
 * sweep_commit() stores it. */
void sweep_set_repair_progress(struct sweep *sweep, struct blob *position);

#endif
