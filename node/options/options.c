#include "options/options.h"

#include "base/name_quoting.h"
#include "base/text_file.h"
#include "options/mistyped_values.h"

#include <arpa/inet.h>
#include <assert.h>
#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

enum option_type { TYPE_TEXT, TYPE_NUMBER, TYPE_FLAG, TYPE_LIST, TYPE_CHOICE };

/* Defaults are words here, whatever their type: one column serves all. */
#define TEXT_DEFAULT(x)   x
#define CHOICE_DEFAULT(x) x
#define LIST_DEFAULT(x)   NULL
#define FLAG_DEFAULT(x)   #x
#define NUMBER_DEFAULT(x) #x

static const struct option_line {
    const char *name, *initial, *argument, *help;
    enum option_type type;
    unsigned low, high;
    size_t offset;
} lines[] = {
#define OFFSET(field) offsetof(struct toystore_config, field)
#define OPTION(field, name, type, initial, low, high, argument, help)                              \
    {name, type##_DEFAULT(initial), argument, help, TYPE_##type, low, high, OFFSET(field)},
#include <toystore/options.def>
#undef OPTION
};

static_assert(OPTION_COUNT <= 32, "toystore_config.given has 32 bits");

static char **text_field(struct toystore_config *config, const struct option_line *line)
{
    return (char **)(void *)((char *)config + line->offset);
}

static unsigned *number_field(struct toystore_config *config, const struct option_line *line)
{
    return (unsigned *)(void *)((char *)config + line->offset);
}

__attribute__((format(printf, 3, 4))) static int refuse(char *error, size_t error_size,
                                                        const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(error, error_size, format, args);
    va_end(args);
    return -EINVAL;
}

static char *copy_text(const char *text)
{
    return base_string(slice_str(text));
}

void toystore_config_init(struct toystore_config *config)
{
    *config = (struct toystore_config){0};
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        const struct option_line *line = &lines[i];
        if (line->type == TYPE_NUMBER || line->type == TYPE_FLAG)
            *number_field(config, line) = (unsigned)strtoul(line->initial, NULL, 10);
        else if (line->type != TYPE_LIST && line->initial != NULL)
            *text_field(config, line) = copy_text(line->initial);
    }
}

void toystore_config_free(struct toystore_config *config)
{
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if (lines[i].type == TYPE_TEXT || lines[i].type == TYPE_CHOICE)
            free(*text_field(config, &lines[i]));
    }
    for (unsigned i = 0; i < config->seed_count; i++)
        free(config->seeds[i]);
    *config = (struct toystore_config){0};
}

/* ---- one option, one value ---- */

static int set_text(struct toystore_config *config, const struct option_line *line,
                    const char *value, char *error, size_t error_size)
{
    size_t size = strlen(value);
    if (size < line->low || size > line->high)
        return refuse(error, error_size, "--%s: %s", line->name,
                      size < line->low ? "must not be empty" : "is too long");
    char *copy = copy_text(value);
    free(*text_field(config, line));
    *text_field(config, line) = copy;
    return 0;
}

static int set_choice(struct toystore_config *config, const struct option_line *line,
                      const char *value, char *error, size_t error_size)
{
    size_t size = strlen(value);
    for (const char *word = line->argument; word != NULL; word = strchr(word, '|')) {
        word += *word == '|';
        if (size != strcspn(word, "|") || strncasecmp(word, value, size) != 0)
            continue;
        char *choice = base_string(slice_of(word, size));
        int status = set_text(config, line, choice, error, error_size);
        free(choice);
        return status;
    }
    return refuse(error, error_size, "--%s %.60s: must be one of %s", line->name, value,
                  line->argument);
}

static int parse_number(const char *name, const char *argument, const char *value, unsigned low,
                        unsigned high, unsigned *ret, char *error, size_t error_size)
{
    char *end;
    errno = 0;
    unsigned long number = strtoul(value, &end, 10);
    if (!isdigit((unsigned char)value[0]) || *end != '\0' || errno != 0 || number < low ||
        number > high)
        return refuse(error, error_size, "--%s %.60s: must be a number from %u to %u%s", name,
                      value, low, high, strcmp(argument, "MS") == 0 ? ", in milliseconds" : "");
    *ret = (unsigned)number;
    return 0;
}

static int parse_flag(const char *name, const char *value, unsigned *ret, char *error,
                      size_t error_size)
{
    bool is_on = strcmp(value, "1") == 0;
    if (!is_on && strcmp(value, "0") != 0 && !switch_word_parse(value, &is_on))
        return refuse(error, error_size, "--%s %.60s: must be yes or no, or on or off", name,
                      value);
    *ret = is_on;
    return 0;
}

static int add_seed(struct toystore_config *config, const struct option_line *line,
                    const char *value, char *error, size_t error_size)
{
    size_t size = strlen(value);
    const char *colon = strrchr(value, ':');
    struct in6_addr address;
    bool several = colon != NULL && strchr(value, ':') != colon;
    if (size < line->low || size >= line->high || (value[0] == ':' && !several) ||
        (several && value[0] != '[' && inet_pton(AF_INET6, value, &address) != 1))
        return refuse(error, error_size, "--%s %.60s: must be HOST or HOST:GOSSIPPORT", line->name,
                      value);
    if (strpbrk(value, ", \t") != NULL)
        return refuse(error, error_size, "--%s %.60s: must be one member; repeat it for others",
                      line->name, value);
    if (colon != NULL && !several) {
        unsigned long port = strtoul(colon + 1, NULL, 10);
        if (strspn(colon + 1, "0123456789") != strlen(colon + 1) || port < 1 || port > 65535)
            return refuse(error, error_size, "--%s %.60s: the port must be a number to 65535",
                          line->name, value);
    }
    if (config->seed_count == TOYSTORE_SEEDS_MAX)
        return refuse(error, error_size, "--%s: at most %d seeds", line->name, TOYSTORE_SEEDS_MAX);
    config->seeds[config->seed_count++] = copy_text(value);
    return 0;
}

static int set_line(struct toystore_config *config, const struct option_line *line,
                    const char *value, char *error, size_t error_size)
{
    int status = -EINVAL;
    switch (line->type) {
    case TYPE_TEXT:
        status = set_text(config, line, value, error, error_size);
        break;
    case TYPE_NUMBER:
        status = parse_number(line->name, line->argument, value, line->low, line->high,
                              number_field(config, line), error, error_size);
        break;
    case TYPE_FLAG:
        status = parse_flag(line->name, value, number_field(config, line), error, error_size);
        break;
    case TYPE_CHOICE:
        status = set_choice(config, line, value, error, error_size);
        break;
    case TYPE_LIST:
        status = add_seed(config, line, value, error, error_size);
        break;
    }
    if (status == 0)
        config->given |= 1u << (line - lines);
    return status;
}

static const struct option_line *line_find(struct slice name)
{
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        if (slice_equal(slice_str(lines[i].name), name))
            return &lines[i];
    }
    return NULL;
}

int toystore_config_set(struct toystore_config *config, const char *option, const char *value,
                        char *error, size_t error_size)
{
    const struct option_line *line = line_find(slice_str(option));
    if (line == NULL)
        return refuse(error, error_size, "--%.60s: no such option", option);
    return set_line(config, line, value, error, error_size);
}

/* ---- what has no place in the config ---- */

enum more_type {
    MORE_TEXT,
    MORE_FILE,   /* made absolute */
    MORE_FLAG,   /* FLAG_NO or FLAG_YES */
    MORE_NUMBER, /* 1 to `high` */
    MORE_MIB,    /* MIB_MIN to `high` */
    MORE_DIRS    /* up to `high` absolute paths */
};
enum { DIR_SIZE_MAX = 255, MIB_MIN = 16 };

static const struct more_line {
    const char *name, *argument, *help;
    enum more_type type;
    unsigned high;
    size_t offset;
} more_lines[] = {
#define MORE(field, name, type, high, argument, help)                                              \
    {name, argument, help, MORE_##type, high, offsetof(struct options_more, field)},
#include "options/program_options.def"
#undef MORE
};

static char **more_text(struct options_more *more, const struct more_line *line)
{
    return (char **)(void *)((char *)more + line->offset);
}

static unsigned *more_number(struct options_more *more, const struct more_line *line)
{
    return (unsigned *)(void *)((char *)more + line->offset);
}

static char ***more_dirs(struct options_more *more, const struct more_line *line)
{
    return (char ***)(void *)((char *)more + line->offset);
}

static bool more_is_number(const struct more_line *line)
{
    return line->type == MORE_NUMBER || line->type == MORE_MIB || line->type == MORE_FLAG;
}

static bool more_given(struct options_more *more, const struct more_line *line)
{
    if (line->type == MORE_DIRS)
        return *more_dirs(more, line) != NULL;
    return more_is_number(line) ? *more_number(more, line) != 0 : *more_text(more, line) != NULL;
}

void options_more_free(struct options_more *more)
{
    for (size_t i = 0; i < ARRAY_COUNT(more_lines); i++) {
        if (more_lines[i].type == MORE_DIRS) {
            char **dirs = *more_dirs(more, &more_lines[i]);
            for (size_t j = 0; dirs != NULL && dirs[j] != NULL; j++)
                free(dirs[j]);
            free(dirs);
        } else if (!more_is_number(&more_lines[i])) {
            free(*more_text(more, &more_lines[i]));
        }
    }
    for (size_t i = 0; i < more->note_count; i++)
        free(more->notes[i]);
    *more = (struct options_more){0};
}

/* Keeps a line for options_warn(), and takes it over. */
static void add_note(struct options_more *more, char *line)
{
    if (more != NULL && more->note_count < OPTIONS_NOTES_MAX)
        more->notes[more->note_count++] = line;
    else
        free(line);
}

static const struct more_line *more_find(struct slice name)
{
    for (size_t i = 0; i < ARRAY_COUNT(more_lines); i++)
        if (slice_equal(slice_str(more_lines[i].name), name))
            return &more_lines[i];
    return NULL;
}

static int add_dir(char ***dirs, const struct more_line *line, const char *value, char *error,
                   size_t error_size)
{
    char *path = text_path(value);
    size_t count = 0;
    int status = 0;
    for (size_t end = strlen(path); end > 1 && path[end - 1] == '/'; end--)
        path[end - 1] = '\0';
    for (; *dirs != NULL && (*dirs)[count] != NULL; count++)
        if (strcmp((*dirs)[count], path) == 0)
            status = refuse(error, error_size, "--%s %.100s: is given twice", line->name, value);
    if (count == line->high)
        status = refuse(error, error_size, "--%s: at most %u of them", line->name, line->high);
    if (strlen(path) > DIR_SIZE_MAX)
        status = refuse(error, error_size, "--%s %.60s: the path has more than %d bytes",
                        line->name, value, DIR_SIZE_MAX);
    if (status < 0) {
        free(path);
        return status;
    }
    *dirs = base_realloc(*dirs, (count + 2) * sizeof **dirs);
    (*dirs)[count] = path;
    (*dirs)[count + 1] = NULL;
    return 0;
}

static int set_more(struct options_more *more, const struct more_line *line, const char *value,
                    char *error, size_t error_size)
{
    if (line->type == MORE_FLAG) {
        unsigned yes = 0;
        int status = parse_flag(line->name, value, &yes, error, error_size);
        *more_number(more, line) = yes ? FLAG_YES : FLAG_NO;
        return status;
    }
    if (line->type == MORE_NUMBER)
        return parse_number(line->name, line->argument, value, 1, line->high,
                            more_number(more, line), error, error_size);
    if (line->type == MORE_MIB) {
        if (parse_number(line->name, line->argument, value, MIB_MIN, line->high,
                         more_number(more, line), error, error_size) == 0)
            return 0;
        return refuse(error, error_size,
                      "--%s %.60s: must be a number of MiB from %d to %u, without a unit",
                      line->name, value, MIB_MIN, line->high);
    }
    if (*value == '\0')
        return refuse(error, error_size, "--%s: must not be empty", line->name);
    if (line->type == MORE_DIRS)
        return add_dir(more_dirs(more, line), line, value, error, error_size);
    char *here = line->type == MORE_FILE && value[0] != '/' ? getcwd(NULL, 0) : NULL, *text = NULL;
    if (asprintf(&text, "%s%s%s", here ? here : "", here ? "/" : "", value) < 0)
        text = NULL;
    free(here);
    free(*more_text(more, line));
    *more_text(more, line) = text;
    return 0;
}

/* ---- the command line ---- */

/* A later option overrides an earlier one, which wrappers rely on. But a user who repeats a
 * directory or an address, as --disk and --seed allow, expects both to count. */
static void note_repetition(struct toystore_config *config, struct options_more *more,
                            const struct option_line *line, const struct more_line *other,
                            const char *value)
{
    const char *name = line ? line->name : other->name, *earlier = NULL;
    if (line == &lines[OPTION_data] || line == &lines[OPTION_host])
        earlier = option_given(config, (enum option_index)(line - lines))
                      ? *text_field(config, line)
                      : NULL;
    else if (other != NULL && other->type == MORE_TEXT)
        earlier = *more_text(more, other);
    if (earlier != NULL && strcmp(earlier, value) != 0)
        add_note(more, base_format("--%s takes one value, so %s replaces %s; remove one of them",
                                   name, quote_name(value), quote_name(earlier)));
}

int options_take(struct toystore_config *config, struct options_more *more, int argc, char **argv,
                 int *at, char *error, size_t error_size)
{
    const char *word = argv[*at];
    if (strncmp(word, "--", 2) != 0 || word[2] == '\0')
        return 0;
    const char *equals = strchr(word, '=');
    struct slice name = slice_of(word + 2, equals ? (size_t)(equals - word) - 2 : strlen(word) - 2);
    bool file = slice_equal(name, slice_str("config"));
    const struct more_line *other = more_find(name);
    const struct option_line *line = line_find(name);
    if (!file && other == NULL && line == NULL)
        return 0;
    const char *value = equals ? equals + 1 : NULL;
    bool is_flag = line != NULL ? line->type == TYPE_FLAG : other != NULL && other->type == MORE_FLAG;
    if (value == NULL && is_flag) {
        value = "yes";
    } else if (value == NULL) {
        if (*at + 1 >= argc)
            return refuse(error, error_size, "--%.*s: wants a value (%s)", (int)name.size,
                          (const char *)name.data,
                          line ? line->argument : other ? other->argument : "FILE");
        value = argv[++*at];
    }
    int status = 0;
    if (!file)
        note_repetition(config, more, line, other, value);
    else if (more->file != NULL && strcmp(more->file, value) != 0)
        add_note(more, base_format("--config takes one file, so %s is not read; merge the files",
                                   quote_name(more->file)));
    if (file)
        more->file = value;
    else if (other)
        status = set_more(more, other, value, error, error_size);
    else
        status = set_line(config, line, value, error, error_size);
    return status == 0 ? 1 : status;
}

/* ---- the file ---- */

/* An existing node may have an invisible character in one of these values. Without the character,
 * it would move to another zone or start on another directory, so options_warn() only reports it. */
static bool keeps_invisibles(const char *name)
{
    static const char *const names[] = {"name", "zone", "cluster", "data", "disk"};
    return text_is_among(name, names, ARRAY_COUNT(names));
}

/* Like text_value(), but an unquoted value also loses the invisible characters at its ends. */
static char *visible_value(char *text)
{
    text = text_trim_invisible(text);
    char *value = text_value(text);
    return value == text ? text_trim_invisible(value) : value;
}

struct file_reader {
    const char *path;
    unsigned number;            /* of the current line */
    uint32_t given;             /* by the command line, */
    struct options_more before; /* like these */
    /* The first line that has set each option: those of `lines`, then those of `more_lines`. */
    unsigned first_numbers[OPTION_COUNT + ARRAY_COUNT(more_lines)];
};

/* Notes a second line for an option that takes one value. Released versions let the last line count
 * for the options of the config, and the first for the others. */
static void note_second_line(struct file_reader *reader, struct options_more *more,
                             const struct option_line *line, const struct more_line *other)
{
    if (line ? line->type == TYPE_LIST : other->type == MORE_DIRS)
        return;
    unsigned *first =
        &reader->first_numbers[line ? line - lines : OPTION_COUNT + (other - more_lines)];
    if (*first == 0)
        *first = reader->number;
    else
        add_note(more,
                 base_format("%s:%u: %s takes one value, and is also set in line %u; only "
                             "the %s line counts, so remove the other",
                             quote_name(reader->path), reader->number,
                             line ? line->name : other->name, *first, line ? "last" : "first"));
}

/* Returns true if the unquoted `text` ends in a comment such as that of "rack #2". */
static bool ends_in_numbering(const char *text)
{
    const char *hash = strchr(text, '#');
    return hash != NULL && hash > text && isspace((unsigned char)hash[-1]) &&
           isdigit((unsigned char)hash[1]) && hash[1 + strcspn(hash + 1, " \t")] == '\0' &&
           strpbrk(text, "\"'") == NULL;
}

static int take_line(struct toystore_config *config, struct options_more *more,
                     struct file_reader *reader, char *text, char *error, size_t error_size)
{
    char *equals = strchr(text, '=');
    if (equals != NULL)
        *equals = '\0';
    text = text_trim_invisible(text);
    if (*text == '#' || (*text == '\0' && equals == NULL))
        return 0;
    if (equals == NULL)
        return refuse(error, error_size, "want `option = value`, not `%.60s`", text);
    const char *name = text_value(text);
    bool loses_number = ends_in_numbering(equals + 1);
    const char *value = keeps_invisibles(name) ? text_value(equals + 1) : visible_value(equals + 1);
    const struct option_line *line = line_find(slice_str(name));
    const struct more_line *other = more_find(slice_str(name));
    if (line != NULL || other != NULL)
        note_second_line(reader, more, line, other);
    if (loses_number && (line ? line->type == TYPE_TEXT : other && !more_is_number(other)))
        add_note(more,
                 base_format("%s:%u: # begins a comment, so %s is %s; to include the number, "
                             "omit the #",
                             quote_name(reader->path), reader->number, name, quote_name(value)));
    if (other && more) /* the command line wins, here and below */
        return more_given(other->type == MORE_DIRS ? &reader->before : more, other)
                   ? 0
                   : set_more(more, other, value, error, error_size);
    if (line == NULL)
        return refuse(error, error_size, "%.60s: no such option%s", name,
                      other ? " of toystore_config_file(): it is for the programs" : "");
    if ((reader->given >> (line - lines) & 1u) != 0)
        return 0;
    return set_line(config, line, value, error, error_size);
}

static int take_file(struct toystore_config *config, struct options_more *more, const char *path,
                     char *error, size_t error_size)
{
    char *text = NULL, reason[200] = "";
    int status = text_read(path, &text, reason, sizeof reason);
    if (status != 0) {
        snprintf(error, error_size, "--config %s: %s", path, reason);
        return status;
    }
    struct file_reader reader = {.path = path,
                                 .given = config->given,
                                 .before = more != NULL ? *more : (struct options_more){0}};
    char *rest = text, *line;
    while (status == 0 && (line = text_line(&rest)) != NULL) {
        reader.number++;
        status = take_line(config, more, &reader, line, reason, sizeof reason);
        if (status != 0)
            snprintf(error, error_size, "%s:%u: %s", path, reader.number, reason);
    }
    free(text);
    return status;
}

int toystore_config_file(struct toystore_config *config, const char *path, char *error,
                         size_t error_size)
{
    return take_file(config, NULL, path, error, error_size);
}

/* ---- the whole ---- */

/* Other members drop the gossip of a node whose name or zone has a control character, and the file
 * CLUSTER cannot hold a cluster's name that has a newline or begins with white space. */
static int check_names(const struct toystore_config *config, char *error, size_t error_size)
{
    const struct {
        const char *option, *value;
    } gossiped[] = {{"name", config->name}, {"zone", config->zone}};
    for (size_t i = 0; i < ARRAY_COUNT(gossiped); i++)
        for (const char *at = gossiped[i].value; at != NULL && *at != '\0'; at++)
            if ((unsigned char)*at < ' ' || *at == 0x7f)
                return refuse(error, error_size,
                              "--%s %s: must not contain a tab or another control character",
                              gossiped[i].option, quote_name(gossiped[i].value));
    const char *cluster = config->cluster;
    if (config->data != NULL && cluster != NULL &&
        (isspace((unsigned char)cluster[0]) || strchr(cluster, '\n') != NULL))
        return refuse(error, error_size,
                      "--cluster %s: must not begin with white space or contain a newline",
                      quote_name(cluster));
    return 0;
}

int toystore_config_check(const struct toystore_config *config, char *error, size_t error_size)
{
    if (check_names(config, error, error_size) != 0)
        return -EINVAL;
    unsigned n = config->replicas, w = config->write_quorum, r = config->read_quorum;
    if (w > n)
        return refuse(error, error_size, "--write-quorum %u is more than --replicas %u", w, n);
    if (r > n)
        return refuse(error, error_size, "--read-quorum %u is more than --replicas %u", r, n);
    if (config->rpc_port == config->gossip_port)
        return refuse(error, error_size, "--rpc-port and --gossip-port are both %u",
                      config->rpc_port);
    bool memory = config->store_ops == NULL && strcmp(config->store, "memory") == 0;
    if (memory && option_given(config, OPTION_data))
        return refuse(error, error_size,
                      "--store memory keeps nothing on disk: it does not go with --data");
    return 0;
}

/* --replicas 1 alone means one copy, not a contradiction with the default quorums. */
static void fit_defaults(struct toystore_config *config)
{
    if (!option_given(config, OPTION_write_quorum) && config->write_quorum > config->replicas)
        config->write_quorum = config->replicas;
    if (!option_given(config, OPTION_read_quorum) && config->read_quorum > config->replicas)
        config->read_quorum = config->replicas;
}

int options_finish(struct toystore_config *config, struct options_more *more, char *error,
                   size_t error_size)
{
    int status = more->file ? take_file(config, more, more->file, error, error_size) : 0;
    if (status != 0)
        return status;
    if (more->disks != NULL && strcmp(config->store, "memory") == 0)
        return refuse(error, error_size,
                      "--store memory keeps nothing on disk: it does not go with --disk");
    fit_defaults(config);
    return toystore_config_check(config, error, error_size);
}

void options_help(void (*line)(const char *text))
{
    char text[300], left[80];
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        const struct option_line *option = &lines[i];
        snprintf(left, sizeof left, "--%s %s", option->name,
                 option->argument ? option->argument : "");
        bool shown = option->initial != NULL && option->initial[0] && option->type != TYPE_FLAG;
        snprintf(text, sizeof text, "  %-34s %s%s%s%s", left, option->help, shown ? " (" : "",
                 shown ? option->initial : "", shown ? ")" : "");
        line(text);
    }
    for (size_t i = 0; i < ARRAY_COUNT(more_lines); i++) {
        snprintf(left, sizeof left, "--%s %s", more_lines[i].name, more_lines[i].argument);
        snprintf(text, sizeof text, "  %-34s %s", left, more_lines[i].help);
        line(text);
    }
    line("  --config FILE                      read `option = value` lines; the command line wins");
}
