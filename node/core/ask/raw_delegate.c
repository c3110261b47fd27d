/* Raw puts and deletes that need the rules of the file layer are handed to it, so that the core has
 * no second copy of them: a name that refers to a file record (large files, hard links, ACLs,
 * extended attributes), and a directory that passes its group or ACL on to new entries. All other
 * raw puts remain one put of one key. */
#include "core/ask/raw.h"

#include <sys/stat.h>

static bool sets_value(const struct raw *raw)
{
    return raw->request.type == TOYSTORE_PUT && raw->request.change == TOYSTORE_SET_VALUE;
}

bool raw_inherits(const struct raw *raw)
{
    const struct raw_directory *directory = raw->directory;
    return sets_value(raw) && raw->request.condition != TOYSTORE_IF_MATCH && directory &&
           ((directory->attributes.mode & S_ISGID) || directory->extra.size > 0);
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
