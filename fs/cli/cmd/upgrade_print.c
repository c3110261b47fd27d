/* upgrade_print: see upgrade_print.h. */
#include "cli/cmd/upgrade_print.h"

#include "base/quote.h"
#include "cli/render.h"
#include "verdict/fields.h"

#include <stdio.h>
#include <stdlib.h>

/* Returns the descriptions of the features that need a later version than the active one. */
static json_t *list_waiting_features(const struct upgrade *upgrade)
{
    static const struct {
        unsigned version;
        const char *text;
    } features[] = {
#define ALLOWS(constant, version, text) {version, text},
#include "wire/allows.def"
#undef ALLOWS
    };
    json_t *list = json_array();
    for (size_t i = 0; i < ARRAY_COUNT(features); i++) {
        const char *text = features[i].text, *citation = strstr(text, " (section ");
        size_t size = citation != NULL ? (size_t)(citation - text) : strlen(text);
        if (features[i].version > upgrade->active)
            json_array_append_new(list, json_stringn(text, size));
    }
    return list;
}

static bool is_irreversible(const struct upgrade *upgrade)
{
    return upgrade->state == UPGRADE_COMPLETE || upgrade->state == UPGRADE_ACTIVATING;
}

void upgrade_print_json(const struct upgrade *upgrade)
{
    static const char *const states[] = {[UPGRADE_COMPLETE] = "complete",
                                         [UPGRADE_HELD] = "held",
                                         [UPGRADE_UNKNOWN] = "unknown",
                                         [UPGRADE_AUTOMATIC] = "automatic",
                                         [UPGRADE_ACTIVATING] = "activating"};
    bool is_unknown = upgrade->has_silent_node && !is_irreversible(upgrade);
    json_t *report = json_pack(
        "{sssIsIso?sOsOso}", "state", states[upgrade->state], "active", (json_int_t)upgrade->active,
        "newest", (json_int_t)upgrade->newest, "can_roll_back",
        is_unknown ? NULL : json_boolean(!is_irreversible(upgrade)), "members", upgrade->members,
        "waits_for", upgrade->waits_for, "features", list_waiting_features(upgrade));
    json_dumpf(report, stdout, 0);
    putchar('\n');
    json_decref(report);
}

static void print_summary(const struct upgrade *upgrade)
{
    static const char *const states[] = {
        [UPGRADE_HELD] = "is held until you run toystore upgrade --finish",
        [UPGRADE_UNKNOWN] = "is held only if a node whose hold is unknown has the hold file",
        [UPGRADE_AUTOMATIC] = "is not held, and activates itself once all members support it",
        [UPGRADE_ACTIVATING] = "is being activated"};
    printf("Protocol version %u is active. ", upgrade->active);
    if (upgrade->state == UPGRADE_COMPLETE) {
        puts("No upgrade is pending.");
        return;
    }
    printf("Version %u %s.\n", upgrade->newest, states[upgrade->state]);
    if (is_irreversible(upgrade))
        puts("A rollback is no longer possible.");
    else if (upgrade->has_silent_node)
        puts("Do not roll back the running machines now: a node that does not answer may have "
             "begun the activation.");
    else
        puts("Every machine can still be rolled back.");
}

static const char *text_or_unknown(const json_t *member, const char *field)
{
    const json_t *value = json_object_get(member, field);
    return !json_is_string(value) ? "unknown" : text_of(value)[0] != '\0' ? text_of(value) : "none";
}

/* Returns true if a member has a hold file. */
static bool print_members(const struct upgrade *upgrade)
{
    json_t *rows = json_array();
    bool has_hold = false;
    for (size_t i = 0; i < json_array_size(upgrade->members); i++) {
        const json_t *member = json_array_get(upgrade->members, i);
        bool is_storing = field_is_true(member, "storing");
        has_hold |= field_text(member, "hold")[0] != '\0';
        json_array_append_new(rows, json_pack("{ssssssss}", "name", field_text(member, "name"),
                                              "kind", is_storing ? "node" : "client", "version",
                                              text_or_unknown(member, "version"), "hold",
                                              is_storing ? text_or_unknown(member, "hold") : "-"));
    }
    char *text = json_dumps(rows, 0);
    putchar('\n');
    render(text);
    free(text);
    json_decref(rows);
    return has_hold;
}

void upgrade_print_text(const struct upgrade *upgrade)
{
    print_summary(upgrade);
    if (print_members(upgrade) && upgrade->state == UPGRADE_COMPLETE)
        puts("\nA hold file that you keep will hold the next upgrade.");
    if (json_array_size(upgrade->waits_for) > 0)
        printf("\nVersion %u waits for:\n", upgrade->newest);
    for (size_t i = 0; i < json_array_size(upgrade->waits_for); i++) {
        const json_t *blocker = json_array_get(upgrade->waits_for, i);
        printf("  %s, which %s: %s\n", quote_name(field_text(blocker, "name")),
               field_text(blocker, "why"), field_text(blocker, "remedy"));
    }
    json_t *features = list_waiting_features(upgrade);
    if (json_array_size(features) > 0)
        printf("\nThese features wait for version %u:\n", upgrade->newest);
    for (size_t i = 0; i < json_array_size(features); i++)
        printf("  %s\n", text_of(json_array_get(features, i)));
    json_decref(features);
}
