/* loss_pending: see loss_pending.h. The connected node collects the status reports of all members,
 * as the report "cluster". A node of an earlier release can only give its own. */
#include "client/loss_pending.h"

#include "verdict/fields.h"
#include "verdict/verdict.h"

#include <stdio.h>
#include <stdlib.h>

#define PATIENCE_MS_TEXT "2000"

static json_t *fetch_report(struct remote *remote, const char *what, const char *argument,
                            enum toystore_status *ret_status)
{
    char *text = NULL;
    if (!remote_report(remote, what, slice_str(argument), ret_status, &text))
        *ret_status = TOYSTORE_STOPPING;
    json_t *report =
        *ret_status == TOYSTORE_OK && text != NULL ? json_loads(text, JSON_ALLOW_NUL, NULL) : NULL;
    free(text);
    return report;
}

/* `status` is the member's status report, or NULL. The warning about a member's pending losses has
 * that member's id, unlike the one about the record. */
static enum pending_state judge_member(const json_t *status, const char *name,
                                       char ret_cause[PENDING_TEXT_SIZE])
{
    const json_t *warnings = json_object_get(status, "troubles");
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        const json_t *warning = json_array_get(warnings, i);
        if (field_is(warning, "what", "data_lost") &&
            field_is(warning, "member", field_text(status, "id"))) {
            snprintf(ret_cause, PENDING_TEXT_SIZE, "%.64s has not recorded a loss yet", name);
            return PENDING_CERTAIN;
        }
    }
    for (size_t i = 0; i < json_array_size(warnings); i++)
        if (field_is(json_array_get(warnings, i), "what", "merge_unfinished")) {
            snprintf(ret_cause, PENDING_TEXT_SIZE, "%.64s has not finished a merge yet", name);
            return PENDING_CERTAIN;
        }
    if (status != NULL && !field_is_true(status, "lost_files_checking"))
        return PENDING_NONE;
    snprintf(ret_cause, PENDING_TEXT_SIZE, "%.64s %s", name,
             status == NULL ? "does not say whether it has lost data"
                            : "is looking up the files of data that no replica has");
    return PENDING_POSSIBLE;
}

static enum pending_state judge_cluster(const json_t *cluster, char ret_cause[PENDING_TEXT_SIZE])
{
    const json_t *members = json_object_get(cluster, "members");
    const json_t *reports = json_object_get(cluster, "reports");
    enum pending_state worst = PENDING_NONE;
    for (size_t i = 0; i < json_array_size(members) && worst != PENDING_CERTAIN; i++) {
        const json_t *member = json_array_get(members, i);
        json_t *status =
            json_loads(field_text(reports, field_text(member, "id")), JSON_ALLOW_NUL, NULL);
        if (status == NULL && !(field_is_true(member, "storing") && verdict_member_is_up(member)))
            continue;
        enum pending_state state = judge_member(status, field_text(member, "name"), ret_cause);
        worst = state > worst ? state : worst;
        json_decref(status);
    }
    return worst;
}

enum pending_state loss_pending_ask(struct remote *remote, char ret_cause[PENDING_TEXT_SIZE])
{
    enum toystore_status status;
    enum pending_state state;
    json_t *report = fetch_report(remote, "cluster", PATIENCE_MS_TEXT, &status);
    if (report != NULL) {
        state = judge_cluster(report, ret_cause);
    } else {
        if (status != TOYSTORE_BUSY && status != TOYSTORE_STOPPING)
            report = fetch_report(remote, "status", "", &status);
        state = judge_member(report, "the connected node", ret_cause);
    }
    json_decref(report);
    return state;
}

bool loss_pending_is_unsettled(struct remote *remote)
{
    enum toystore_status fetched;
    bool is_unsettled = false;
    json_t *cluster = fetch_report(remote, "cluster", PATIENCE_MS_TEXT, &fetched);
    const json_t *members = json_object_get(cluster, "members");
    const json_t *reports = json_object_get(cluster, "reports");
    for (size_t i = 0; i < json_array_size(members); i++) {
        const char *text = field_text(reports, field_text(json_array_get(members, i), "id"));
        json_t *status = json_loads(text, JSON_ALLOW_NUL, NULL);
        is_unsettled |= field_is_true(status, "lost_files_checking") ||
                        field_is_true(status, "lost_files_unsettled");
        json_decref(status);
    }
    json_decref(cluster);
    return is_unsettled;
}
