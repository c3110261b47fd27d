/* Prints the state of an upgrade for `toystore upgrade`, as text or as JSON. */
#include "cli/cmd/upgrade_print.h"

#include "base/name_quoting.h"
#include "cli/render.h"

#include <jansson.h>
#include <stdio.h>

/* Returns the descriptions of the features that need a later version than the active one. */
static struct text_list list_waiting_features(struct arena *arena, const struct upgrade *upgrade)
{
    static const struct {
        unsigned version;
        const char *text;
    } features[] = {
#define ALLOWS(constant, version, text) {version, text},
#include "wire/features_by_version.def"
#undef ALLOWS
    };
    struct text_list list = {0};
    for (size_t i = 0; i < ARRAY_COUNT(features); i++) {
        if (features[i].version > upgrade->active)
            *REPORT_APPEND(arena, &list) = features[i].text;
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
    struct arena arena = {0};
    struct upgrade_report report = {.state = states[upgrade->state],
                                    .active = upgrade->active,
                                    .newest = upgrade->newest,
                                    .members = upgrade->members,
                                    .waits_for = upgrade->waits_for,
                                    .features = list_waiting_features(&arena, upgrade)};
    if (!upgrade->has_silent_node || is_irreversible(upgrade))
        report.can_roll_back = known_bool(!is_irreversible(upgrade));
    json_t *json = REPORT_TO_JSON(upgrade_report, &report);
    json_dumpf(json, stdout, 0);
    putchar('\n');
    json_decref(json);
    arena_free(&arena);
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

static const char *text_or_unknown(struct optional_text text)
{
    return field_is(text, "") ? "none" : field_or(text, "unknown");
}

/* Returns true if a member has a hold file. */
static bool print_members(const struct upgrade *upgrade)
{
    json_t *rows = json_array();
    bool has_hold = false;
    FOR_ITEMS (member, upgrade->members) {
        bool is_storing = member->storing;
        has_hold |= field_or(member->hold, "")[0] != '\0';
        json_array_append_new(rows, json_pack("{ssssssss}", "name", member->name, "kind",
                                              is_storing ? "node" : "client", "version",
                                              text_or_unknown(member->version), "hold",
                                              is_storing ? text_or_unknown(member->hold) : "-"));
    }
    putchar('\n');
    render_value(rows);
    json_decref(rows);
    return has_hold;
}

void upgrade_print_text(const struct upgrade *upgrade)
{
    print_summary(upgrade);
    if (print_members(upgrade) && upgrade->state == UPGRADE_COMPLETE)
        puts("\nA hold file that you keep will hold the next upgrade.");
    if (upgrade->waits_for.count > 0)
        printf("\nVersion %u waits for:\n", upgrade->newest);
    FOR_ITEMS (blocker, upgrade->waits_for)
        printf("  %s, which %s: %s\n", quote_name(blocker->name), blocker->why, blocker->remedy);
    struct arena arena = {0};
    struct text_list features = list_waiting_features(&arena, upgrade);
    if (features.count > 0)
        printf("\nThese features wait for version %u:\n", upgrade->newest);
    FOR_ITEMS (feature, features)
        printf("  %s\n", *feature);
    arena_free(&arena);
}
