/* Passes path-based puts and deletes to the file layer if they need its rules, so that the core has
 * no second copy of those rules. That concerns a name that refers to a file record (large files,
 * hard links, ACLs, extended attributes), and a directory that passes its group, ACL or mode on to
 * new entries. All other path-based puts remain one put of one key. */
#include "core/ask/raw.h"

#include <sys/stat.h>

static bool sets_value(const struct raw *raw)
{
    return raw->request.type == TOYSTORE_PUT && raw->request.change == TOYSTORE_SET_VALUE;
}

static bool may_create(const struct raw *raw)
{
    return sets_value(raw) && raw->request.condition != TOYSTORE_IF_MATCH;
}

/* Returns true unless mode 644 or 755 and owner root are certainly right for a new entry. They are
 * too wide if the group or others may search the directory but not read it. */
static bool passes_on(uint32_t mode, size_t extra_size)
{
    return (mode & S_ISGID) || extra_size > 0 || (mode & (S_IRGRP | S_IXGRP)) == S_IXGRP ||
           (mode & (S_IROTH | S_IXOTH)) == S_IXOTH;
}

bool raw_inherits(const struct raw *raw)
{
    const struct raw_directory *directory = raw->directory;
    return may_create(raw) &&
           (directory ? passes_on(directory->attributes.mode, directory->extra.size)
                      : raw->root == RAW_ROOT_PASSES_ON);
}

bool raw_needs_root(const struct raw *raw)
{
    return may_create(raw) && raw->directory == NULL && raw->root == RAW_ROOT_UNREAD;
}

/* As on a mount, a root whose replicas do not answer must not block every top-level write. */
static void root_on_get(struct core *core, uint64_t handle, const struct toystore_result *result)
{
    struct raw *raw = raw_find(core, handle);
    const struct toystore_version *root = result->status == TOYSTORE_OK ? result->versions : NULL;
    raw->root = root && passes_on(root->attributes.mode, root->extra.size) ? RAW_ROOT_PASSES_ON
                                                                           : RAW_ROOT_PLAIN;
    raw_walk_continue(core, raw);
}

void raw_root(struct core *core, struct operation *operation)
{
    enum { ROOT_TIMEOUT_MS = 1000 };
    struct raw *raw = raw_of(operation);
    struct toystore_request get = {
        .type = TOYSTORE_GET,
        .deadline_ms = (unsigned)min_u64(ROOT_TIMEOUT_MS, raw_left_ms(core, raw) / 4 + 1)};
    ask(core, &get, &raw->session, root_on_get, raw->op.handle);
}

bool raw_matches_record(const struct raw *raw, const struct toystore_version *found)
{
    return found->kind == TOYSTORE_REFERENCE && raw->request.condition == TOYSTORE_IF_MATCH &&
           raw->request.match_count > 0;
}

bool raw_met_record(const struct raw *raw, const struct toystore_result *result)
{
    if (!sets_value(raw) || result->status != TOYSTORE_CONFLICT)
        return false;
    return raw->request.condition == TOYSTORE_ALWAYS ||
           (result->version_count > 0 && raw_matches_record(raw, &result->versions[0]));
}

static void delegate_on_result(struct core *core, const struct core_event *event,
                               struct resume resume)
{
    raw_answer(core, raw_find(core, resume.handle), event->result);
}

void raw_delegate(struct core *core, struct operation *operation)
{
    struct raw *raw = raw_of(operation);
    /* The file layer makes its own ops, so nobody knows whether the first try was applied. */
    if (raw->request.retry) {
        raw_fail(core, raw, TOYSTORE_INDETERMINATE,
                 "a change of this file cannot be retried by op");
        return;
    }
    raw->request.key = slice_to_public(raw->path);
    raw->request.deadline_ms = (unsigned)max_u64(raw_left_ms(core, raw), 1);
    struct action *action = core_act(core, ACTION_FILE_REQUEST);
    action->request = &raw->request;
    action->resume = (struct resume){.fn = delegate_on_result, .handle = raw->op.handle};
}
