/* Warnings about node options that are valid, but probably mistyped; see options_warn(). A text
 * option is checked as what the argument in its table line names, so a new one needs no code. */
#include "options/options.h"

#include "base/name_quoting.h"
#include "options/mistyped_values.h"

#include <stdlib.h>
#include <unistd.h>

enum { INTERVAL_USUAL_MIN_MS = 100, CACHE_USUAL_MIN_MIB = 64, WEIGHT_USUAL_MIN = 10 };

struct warner {
    options_warning_fn *warn;
    void *arg;
    char *directory; /* the working directory, or NULL */
};

static void emit(const struct warner *warner, char *line)
{
    warner->warn(warner->arg, line);
    free(line);
}

/* Undoes what the parser has done to a relative path. */
static const char *as_typed(const struct warner *warner, const char *path)
{
    if (warner->directory == NULL || !starts_with(path, warner->directory))
        return path;
    const char *rest = path + strlen(warner->directory);
    return rest[0] == '/' ? rest + 1 : path;
}

static void check_text(const struct warner *warner, const char *name, const char *argument,
                       const char *value)
{
    bool is_path = strcmp(argument, "DIR") == 0 || strcmp(argument, "FILE") == 0;
    bool is_host = strstr(argument, "ADDR") != NULL || strstr(argument, "HOST") != NULL;
    bool may_be_port = strcmp(argument, "[ADDR:]PORT") == 0;
    if (value == NULL || (may_be_port && value[strspn(value, "0123456789")] == '\0'))
        return;
    enum mistyped_kind kind = is_path ? MISTYPED_PATH : is_host ? MISTYPED_HOST : MISTYPED_NAME;
    const char *why = mistyped_text(kind, value);
    if (why != NULL)
        emit(warner, base_format("--%s \"%s\": %s", name, quote_escaped(slice_str(value)), why));
}

/* A file that exists was meant, whatever its name. A directory may exist because of the mistake. */
static void check_file(const struct warner *warner, const char *name, const char *path)
{
    if (path != NULL && access(path, F_OK) != 0)
        check_text(warner, name, "FILE", as_typed(warner, path));
}

static void check_directories(const struct warner *warner, const char *name, char *const *paths)
{
    for (; paths != NULL && *paths != NULL; paths++)
        check_text(warner, name, "DIR", as_typed(warner, *paths));
}

static void check_list(const struct warner *warner, const char *name, const char *argument,
                       char *const *values, size_t count)
{
    for (size_t i = 0; i < count; i++)
        check_text(warner, name, argument, values[i]);
}

/* `value` is 0 if the option was not given. */
static void check_number(const struct warner *warner, const char *name, const char *argument,
                         unsigned value)
{
    if (value == 0)
        return;
    if (strcmp(argument, "MS") == 0 && value < INTERVAL_USUAL_MIN_MS)
        emit(warner, base_format("--%s %u: this is in milliseconds; for %u seconds, write %u000",
                                 name, value, value, value));
    if (strcmp(argument, "MIB") == 0 && value < CACHE_USUAL_MIN_MIB)
        emit(warner, base_format("--%s %u: this is in MiB; for %u GiB, write %u", name, value,
                                 value, value * 1024));
    if (strcmp(name, "weight") == 0 && value < WEIGHT_USUAL_MIN)
        emit(warner, base_format("--weight %u: a node without this option has 100; for %u times "
                                 "the share of such a node, write %u00",
                                 value, value, value));
}

#define CHECK_TEXT(name, argument, value)   check_text(&warner, name, argument, value)
#define CHECK_FILE(name, argument, value)   check_file(&warner, name, value)
#define CHECK_NUMBER(name, argument, value) check_number(&warner, name, argument, value)
#define CHECK_MIB(name, argument, value)    check_number(&warner, name, argument, value)
#define CHECK_LIST(name, argument, value)                                                          \
    check_list(&warner, name, argument, value, config->seed_count)
#define CHECK_DIRS(name, argument, value) check_directories(&warner, name, value)
#define CHECK_FLAG(name, argument, value)
#define CHECK_CHOICE(name, argument, value)

void options_warn(const struct toystore_config *config, const struct options_more *more,
                  options_warning_fn *warn, void *arg)
{
    struct warner warner = {.warn = warn, .arg = arg, .directory = getcwd(NULL, 0)};
    for (size_t i = 0; i < more->note_count; i++)
        warn(arg, more->notes[i]);
#define OPTION(field, name, type, initial, low, high, argument, help)                              \
    CHECK_##type(name, argument, config->field);
#include <toystore/options.def>
#undef OPTION
#define MORE(field, name, type, high, argument, help) CHECK_##type(name, argument, more->field);
#include "options/program_options.def"
#undef MORE
    free(warner.directory);
}
