/* unrecorded_losses: see unrecorded_losses.h. The connected node collects the status reports of all
 * members, as the report "cluster". A node of an earlier release can only give its own. */
#include "client/losses/unrecorded_losses.h"

#include "fs/core/store/json_report_decode.h"

#include <stdio.h>
#include <stdlib.h>

#define PATIENCE_MS_TEXT "2000"

/* `status` is the member's status report, or NULL. The warning about a member's pending losses has
 * that member's id, unlike the one about the record. */
static enum pending_state judge_member(const struct status_report *status, const char *name,
                                       char ret_cause[PENDING_TEXT_SIZE])
{
    for (size_t i = 0; status != NULL && i < status->troubles.count; i++) {
        const struct trouble_info *warning = &status->troubles.items[i];
        if (field_is(warning->what, "data_lost") && field_is(warning->member, status->id)) {
            snprintf(ret_cause, PENDING_TEXT_SIZE, "%.64s has not recorded a loss yet", name);
            return PENDING_CERTAIN;
        }
    }
    if (status_trouble(status, "merge_unfinished") != NULL) {
        snprintf(ret_cause, PENDING_TEXT_SIZE, "%.64s has not finished a merge yet", name);
        return PENDING_CERTAIN;
    }
    if (status != NULL && !field_or(status->lost_files_checking, false))
        return PENDING_NONE;
    snprintf(ret_cause, PENDING_TEXT_SIZE, "%.64s %s", name,
             status == NULL ? "does not say whether it has lost data"
                            : "is looking up the files of data that no replica has");
    return PENDING_POSSIBLE;
}

static enum pending_state judge_cluster(const struct cluster_report *cluster,
                                        char ret_cause[PENDING_TEXT_SIZE])
{
    enum pending_state worst = PENDING_NONE;
    for (size_t i = 0; i < cluster->members.count && worst != PENDING_CERTAIN; i++) {
        const struct member_info *member = &cluster->members.items[i];
        struct status_report *status = cluster_decode_status(cluster, member->id);
        if (status == NULL && !(member->storing && member_info_is_up(member)))
            continue;
        enum pending_state state = judge_member(status, member->name, ret_cause);
        worst = state > worst ? state : worst;
        report_free(status);
    }
    return worst;
}

enum pending_state loss_pending_ask(struct remote *remote, char ret_cause[PENDING_TEXT_SIZE])
{
    struct cluster_report *cluster = NULL;
    struct status_report *own = NULL;
    enum toystore_status status;
    char *text;
    bool is_alive = remote_report(remote, "cluster", slice_str(PATIENCE_MS_TEXT), &status, &text);
    if (is_alive && status == TOYSTORE_OK)
        cluster = REPORT_DECODE(cluster_report, slice_str(text));
    else if (is_alive && status != TOYSTORE_BUSY && status != TOYSTORE_STOPPING)
        own = REMOTE_FETCH(status_report, remote, "status", "");
    enum pending_state state = cluster != NULL ? judge_cluster(cluster, ret_cause)
                                               : judge_member(own, "the connected node", ret_cause);
    report_free(cluster);
    report_free(own);
    free(text);
    return state;
}

static bool any_member(struct remote *remote, bool (*matches)(const struct status_report *status))
{
    bool is_found = false;
    struct cluster_report *cluster =
        REMOTE_FETCH(cluster_report, remote, "cluster", PATIENCE_MS_TEXT);
    for (size_t i = 0; cluster != NULL && i < cluster->members.count; i++) {
        struct status_report *status = cluster_decode_status(cluster, cluster->members.items[i].id);
        is_found |= status != NULL && matches(status);
        report_free(status);
    }
    report_free(cluster);
    return is_found;
}

static bool is_unsettled(const struct status_report *status)
{
    return field_or(status->lost_files_checking, false) ||
           field_or(status->lost_files_unsettled, false);
}

bool loss_pending_is_unsettled(struct remote *remote)
{
    return any_member(remote, is_unsettled);
}

static bool is_checking_torn(const struct status_report *status)
{
    return field_or(status->torn_files_checking, false);
}

bool loss_pending_awaits_torn(struct remote *remote)
{
    return any_member(remote, is_checking_torn);
}
