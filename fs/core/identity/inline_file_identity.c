/* inline_file_identity: the decisions about an inline file's identity (see
 * identity/inline_file_identity.h). */
#include "fs/core/identity/inline_file_identity.h"
#include "fs/core/store/xattr_list.h"

bool created_by_this_session(struct fs *fs, const struct toystore_op *file)
{
    struct toystore_op now = fs_session(fs);
    return !fs->config.guest && session_equal(&now, file);
}

bool rename_needs_promotion(struct fs *fs, const struct seen *seen)
{
    return seen->kind == TOYSTORE_FILE && !seen->sibling &&
           !created_by_this_session(fs, &seen->file);
}

struct toystore_op rename_session(const struct seen *seen)
{
    struct toystore_op session = seen->kind == TOYSTORE_FILE ? seen->file : (struct toystore_op){0};
    session.sequence = 0;
    return session;
}

/* Builds the `extra` for the new name of a renamed entry: the target name's forwarding pointers,
 * and a mark that the entry came from a rename. An entry that is not a regular file keeps its
 * extended attributes there instead, if it has any. */
struct blob *renamed_extra(const struct seen *source, const struct seen *target, bool replaces)
{
    if (!kind_is_file(source->kind) && xattr_of_extra(blob_slice(source->extra)).size > 0)
        return blob_ref(source->extra);
    struct came came = {.replaces = replaces};
    if (kind_is_file(source->kind))
        came.copy_of = source->op;
    return moves_replacing(target, &source->file, came);
}

struct blob *changed_extra(struct blob *extra)
{
    struct came came;
    return moves_came(blob_slice(extra), &came)
               ? moves_with_came(blob_slice(extra), (struct came){.replaces = came.replaces})
               : blob_ref(extra);
}

struct toystore_op copied_from(const struct blob *extra)
{
    struct came came;
    return moves_came(blob_slice(extra), &came) ? came.copy_of : (struct toystore_op){0};
}

bool came_by_replacing(const struct seen *seen)
{
    struct came came;
    return moves_came(blob_slice(seen->extra), &came) && came.replaces;
}

/* Decides the outcome of a create that finds the entry `seen` at its name. After a rename that may
 * replace files, the new file counts as created first and then replaced. After any other rename, or
 * a link, no order of events lets the create succeed. Two files that were created concurrently
 * become one. */
enum create_outcome create_outcome(const struct seen *seen)
{
    struct came came;
    if (moves_came(blob_slice(seen->extra), &came))
        return came.replaces ? CREATE_REPLACED : CREATE_FAILS;
    if (seen->kind == TOYSTORE_DIRECTORY)
        return CREATE_FINDS_DIRECTORY;
    return kind_is_file(seen->kind) ? CREATE_MERGES : CREATE_FAILS;
}

/* Returns the state of an open file's name after `event`. A file that has lost its last name never
 * gets another in this mount. */
enum name_state name_state_after(enum name_state state, enum name_event event, bool removed)
{
    if (state == NAME_UNLINKED || state == NAME_LOST)
        return event != NAME_ON_UNTRACEABLE ? state : removed ? NAME_UNLINKED : NAME_LOST;
    if (event == NAME_ON_DELETED || event == NAME_ON_NOT_FOUND)
        return event == NAME_ON_NOT_FOUND && state == NAME_UNVERIFIED ? NAME_LOST : NAME_UNLINKED;
    if (state == NAME_DELETE_PENDING)
        return event == NAME_ON_ADDED ? NAME_LINKED : state;
    switch (event) {
    case NAME_ON_SHARED:
        return NAME_UNVERIFIED;
    case NAME_ON_PROMOTED:
        return NAME_LINKED;
    case NAME_ON_UNTRACEABLE: /* the state already says whether another mount could rename it */
        return removed ? NAME_LINKED : state;
    case NAME_ON_LAST_REMOVED:
        return NAME_DELETE_PENDING;
    default:
        return state;
    }
}
