/* Warns about arguments that are probably mistyped; see mistyped_argument_warnings.h. A text option
 * is checked as the kind of value that options.def names. The values that are not checked here have
 * a syntax, and their parsers refuse a list, a comment and so on. */
#include "cli/mistyped_argument_warnings.h"

#include "cli/snapshot_time.h"
#include "client/size_parser.h"
#include "options/mistyped_values.h"
#include "rules/snapshot_schedule.h"

#include <unistd.h>

/* A number of bytes below these limits may lack its unit. Scripts compute exact sizes, so they get
 * the warning for fewer numbers than a person does. */
enum { SCRIPT_BYTES_USUAL_MIN = 100000, TERMINAL_BYTES_USUAL_MIN = 1 << 30 };
enum { MONTHS_USUAL_MAX = 36 };

static void warn(const char *subject, const char *value, const char *why)
{
    if (why != NULL)
        client_say("warning: %s \"%s\": %s", subject, quote_escaped(slice_str(value)), why);
}

static void check_size(const char *subject, const char *value)
{
    char size[SIZE_TEXT_SIZE];
    uint64_t bytes = 0;
    uint64_t usual_min = isatty(STDERR_FILENO) ? TERMINAL_BYTES_USUAL_MIN : SCRIPT_BYTES_USUAL_MIN;
    if (size_parse(value, &bytes) != NULL || bytes == 0 || bytes >= usual_min ||
        value[strspn(value, "0123456789 \t\r\n")] != '\0')
        return;
    client_say("warning: %s \"%s\": a number without a unit means bytes, so this is %s; for more, "
               "append K, M, G or T",
               subject, quote_escaped(slice_str(value)), size_format(bytes, size));
}

static void check_rate(const char *subject, const char *value)
{
    size_t size = strlen(value);
    check_size(subject, value);
    if (size > 2 && value[size - 1] == 'b' && strchr("KMG", value[size - 2]) != NULL)
        warn(subject, value, "this is in bytes per second, not bits; for bits, divide it by 8");
}

/* ---- options ---- */

/* A file that exists was meant, whatever its name. Likewise, restore --only and key add --below
 * need no check here, because they report a path that does not exist. */
static void check_value(const struct command *command, enum cli_option_id id, const char *value)
{
    const struct cli_option *option = &cli_options[id];
    if (strcmp(option->value, "FILE") == 0 || id == CLI_OPTION_INDEX || id == CLI_OPTION_CLIENT) {
        if (access(value, F_OK) != 0)
            warn(option->spelling, value, mistyped_text(MISTYPED_PATH, value));
    } else if (strcmp(option->value, "DIR") == 0) {
        if (command->run != run_key || id != CLI_OPTION_BELOW)
            warn(option->spelling, value, mistyped_text(MISTYPED_KEY, value));
    } else if (starts_with(option->value, "HOST")) {
        warn(option->spelling, value, mistyped_text(MISTYPED_HOST, value));
    } else if (strcmp(option->value, "RATE") == 0) {
        check_rate(option->spelling, value);
    }
}

/* Wrappers set the global options, and let their callers override them. */
static bool may_be_repeated(const struct command *command, enum cli_option_id id)
{
    return id <= CLI_OPTION_LAST_GLOBAL || command->run == run_key;
}

static void check_options(const struct cli *cli, const struct command *command)
{
    for (size_t i = 0; i < cli->text_count; i++) {
        enum cli_option_id id = (enum cli_option_id)cli->texts[i].option;
        const char *value = cli->texts[i].value, *last = value;
        for (size_t later = i + 1; later < cli->text_count; later++)
            if (cli->texts[later].option == (int)id)
                last = cli->texts[later].value;
        check_value(command, id, value);
        if (strcmp(value, last) != 0 && !may_be_repeated(command, id))
            warn(cli_options[id].spelling, value,
                 "this is ignored, because the option takes one value and is given again; run the "
                 "command once for each value");
    }
}

/* ---- operands ---- */

static void check_retention(const char *value)
{
    struct schedule schedule;
    if (isatty(STDERR_FILENO) && schedule_parse(value, &schedule) == NULL && schedule.count > 0 &&
        schedule.tiers[schedule.count - 1].age_minutes <= MONTHS_USUAL_MAX)
        warn("retention", value, "m means minutes, not months; for a month, write 30d");
}

static void check_operands(const struct cli *cli, const struct command *command)
{
    bool sets_config = command->run == run_config && cli->argc > 2;
    if (command->run == run_quota && cli->argc > 2)
        check_size("quota", cli->argv[2]);
    if (sets_config && strcmp(cli->argv[1], "history-limit") == 0)
        check_size("history-limit", cli->argv[2]);
    if (sets_config && strcmp(cli->argv[1], "retention") == 0)
        check_retention(cli->argv[2]);
    bool takes_snapshot = command->run == run_snapshot && !cli->release;
    if ((takes_snapshot || (command->run == run_history && cli->argc > 1)) &&
        is_switch_word(cli->argv[1]))
        warn(command->name, cli->argv[1],
             "this word is taken as a name; to turn snapshots on or off, use toystore config "
             "history");
}

void suspicious_warn(const struct cli *cli, const struct command *command)
{
    if (cli->stray_switch.flag != NULL)
        client_say("warning: %s takes no value, so it is on, and \"%s\" is an argument of %s; to "
                   "turn the option off, omit it",
                   cli->stray_switch.flag, cli->stray_switch.word, command->name);
    check_options(cli, command);
    check_operands(cli, command);
}
