/* secret_rotation: finds the members that the next round of a rotation would cut off.
 *
 * A round is finished when all members have the same secrets, and use the same one. The reports do
 * not say which secret is the new one, so every difference is a warning. While any member has two
 * secrets, a member that does not report its own may be the one that was missed. */
#include "verdict/verdict_priv.h"

#include <stdio.h>

static struct text_list secrets_of(const struct judged_member *member)
{
    return member->status != NULL ? member->status->secrets : (struct text_list){0};
}

static size_t count_secrets(const struct judged_member *member)
{
    return secrets_of(member).count - list_has_text(secrets_of(member), "open");
}

static const char *secret_in_use(const struct judged_member *member)
{
    return secrets_of(member).count > 0 ? secrets_of(member).items[0] : "";
}

/* Returns the ids of all secrets that any member accepts. */
static struct text_list list_all_secrets(const struct judgement *judgement)
{
    struct text_list all = {0};
    FOR_ANSWERED (member, judgement)
        FOR_ITEMS (id, member->status->secrets)
            if (strcmp(*id, "open") != 0 && !list_has_text(all, *id))
                *REPORT_APPEND(judgement->arena, &all) = *id;
    return all;
}

static const char *most_used_secret(const struct judgement *judgement, struct text_list all)
{
    const char *best = "";
    size_t most = 0;
    FOR_ITEMS (id, all) {
        size_t users = 0;
        FOR_ITEMS (member, judgement->members)
            users += strcmp(secret_in_use(member), *id) == 0;
        best = users > most ? *id : best;
        most = max_size(most, users);
    }
    return best;
}

/* A cluster gets its first secret by restarting one node after the other, and each restart waits
 * for a healthy cluster. So this is advisory until all storage nodes have the secret. */
static void judge_first_secret(struct judgement *judgement)
{
    enum warning_effect effect = WARNING_ENDS;
    FOR_ITEMS (member, judgement->members) {
        member->is_marked = secrets_of(member).is_known && count_secrets(member) == 0;
        if (member->is_marked && member->is_storing)
            effect = WARNING_ADVISORY;
    }
    warning_add_for_marked(
        judgement, KIND_secret_absent, effect, "has", "have",
        " no secret, and will be cut off when the line `open` is removed" REMEDY
        "write the secret file there, and restart each node and mount, one at a time");
}

/* Returns true if it has added a warning. */
static bool judge_accepted(struct judgement *judgement, size_t all_count)
{
    bool differs = false;
    FOR_ITEMS (member, judgement->members) {
        member->is_marked = count_secrets(member) > 0 && count_secrets(member) < all_count;
        differs |= member->is_marked;
    }
    warning_add_for_marked(judgement, KIND_secret_missing, WARNING_ENDS, "lacks", "lack",
                           " a secret that other members accept" REMEDY
                           "finish this round of the rotation "
                           "on every machine: add the new secret there, or in the last round "
                           "remove the old one from the others");
    return differs;
}

static void judge_used(struct judgement *judgement, const char *most_used)
{
    FOR_ITEMS (member, judgement->members)
        member->is_marked =
            count_secrets(member) > 0 && strcmp(secret_in_use(member), most_used) != 0;
    warning_add_for_marked(judgement, KIND_secret_order, WARNING_ENDS, "has", "have",
                           " another secret in the first line than the other members" REMEDY
                           "move the new "
                           "secret to the first line on every machine, before you remove the old "
                           "one");
}

static void judge_unknown(struct judgement *judgement)
{
    FOR_ITEMS (member, judgement->members)
        member->is_marked = member_is_silent_client(judgement, member);
    warning_add_for_marked(judgement, KIND_secret_unknown, WARNING_ENDS, "does", "do",
                           " not answer during a rotation, and may lack the new secret" REMEDY
                           "check the "
                           "secret file there before the next round");
    FOR_ITEMS (member, judgement->members)
        member->is_marked = member_is_too_old(member);
    warning_add_for_marked(judgement, KIND_secret_unknown, WARNING_PLAIN, "is", "are",
                           " too old to report secrets, and may lack the new one" REMEDY
                           "check the secret file there before each round, until the last one ends "
                           "this warning, or upgrade toystore first");
}

void judge_secrets(struct judgement *judgement)
{
    struct text_list all = list_all_secrets(judgement);
    if (all.count > 0)
        judge_first_secret(judgement);
    if (all.count > 1) {
        if (!judge_accepted(judgement, all.count))
            judge_used(judgement, most_used_secret(judgement, all));
        judge_unknown(judgement);
    }
}
