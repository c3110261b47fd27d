/* secrets: finds the members that the next round of a rotation would cut off.
 *
 * A round is finished when all members have the same secrets, and use the same one. The reports do
 * not say which secret is the new one, so every difference is a warning. While any member has two
 * secrets, a member that does not report its own may be the one that was missed. */
#include "verdict/verdict_priv.h"

#include <stdio.h>

static const json_t *secrets_of(const struct judged_member *member)
{
    return json_object_get(member->status, "secrets");
}

static size_t count_secrets(const struct judged_member *member)
{
    return json_array_size(secrets_of(member)) - list_has_text(secrets_of(member), "open");
}

static const char *secret_in_use(const struct judged_member *member)
{
    return text_of(json_array_get(secrets_of(member), 0));
}

/* Returns the ids of all secrets that any member accepts. */
static json_t *list_all_secrets(const struct judgement *judgement)
{
    json_t *all = json_array();
    for (size_t i = 0; i < judgement->member_count; i++) {
        const json_t *secrets = secrets_of(&judgement->members[i]);
        for (size_t at = 0; at < json_array_size(secrets); at++) {
            const char *id = text_of(json_array_get(secrets, at));
            if (strcmp(id, "open") != 0 && !list_has_text(all, id))
                json_array_append(all, json_array_get(secrets, at));
        }
    }
    return all;
}

static const char *most_used_secret(const struct judgement *judgement, const json_t *all)
{
    const char *best = "";
    size_t most = 0;
    for (size_t at = 0; at < json_array_size(all); at++) {
        const char *id = text_of(json_array_get(all, at));
        size_t users = 0;
        for (size_t i = 0; i < judgement->member_count; i++)
            users += strcmp(secret_in_use(&judgement->members[i]), id) == 0;
        best = users > most ? id : best;
        most = max_size(most, users);
    }
    return best;
}

/* A cluster gets its first secret by restarting one node after the other, and each restart waits
 * for a healthy cluster. So this is advisory until all storage nodes have the secret. */
static void judge_first_secret(struct judgement *judgement)
{
    enum warning_effect effect = WARNING_ENDS;
    for (size_t i = 0; i < judgement->member_count; i++) {
        struct judged_member *member = &judgement->members[i];
        member->is_marked = secrets_of(member) != NULL && count_secrets(member) == 0;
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
    for (size_t i = 0; i < judgement->member_count; i++) {
        struct judged_member *member = &judgement->members[i];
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
    for (size_t i = 0; i < judgement->member_count; i++) {
        struct judged_member *member = &judgement->members[i];
        member->is_marked =
            count_secrets(member) > 0 && strcmp(secret_in_use(member), most_used) != 0;
    }
    warning_add_for_marked(judgement, KIND_secret_order, WARNING_ENDS, "has", "have",
                           " another secret in the first line than the other members" REMEDY
                           "move the new "
                           "secret to the first line on every machine, before you remove the old "
                           "one");
}

static void judge_unknown(struct judgement *judgement)
{
    for (size_t i = 0; i < judgement->member_count; i++)
        judgement->members[i].is_marked =
            member_is_silent_client(judgement, &judgement->members[i]);
    warning_add_for_marked(judgement, KIND_secret_unknown, WARNING_ENDS, "does", "do",
                           " not answer during a rotation, and may lack the new secret" REMEDY
                           "check the "
                           "secret file there before the next round");
    for (size_t i = 0; i < judgement->member_count; i++)
        judgement->members[i].is_marked = member_is_too_old(&judgement->members[i]);
    warning_add_for_marked(judgement, KIND_secret_unknown, WARNING_PLAIN, "is", "are",
                           " too old to report secrets, and may lack the new one" REMEDY
                           "check the secret file there before each round, until the last one ends "
                           "this warning, or upgrade toystore first");
}

void judge_secrets(struct judgement *judgement)
{
    json_t *all = list_all_secrets(judgement);
    if (json_array_size(all) > 0)
        judge_first_secret(judgement);
    if (json_array_size(all) > 1) {
        if (!judge_accepted(judgement, json_array_size(all)))
            judge_used(judgement, most_used_secret(judgement, all));
        judge_unknown(judgement);
    }
    json_decref(all);
}
