/* Every option of toystored and mount.toystore with every usual mistake, on the command line, in a
 * configuration file and in -o. The options come from their tables, so a new one fails the test
 * until `settings` has a row for it. */
#include "mount/command_line.h"

#include "base/base.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cmocka.h>

static const struct option_line {
    const char *name, *type;
} options[] = {
#define OPTION(field, name, type, initial, low, high, argument, help) {name, #type},
#include <toystore/options.def>
#undef OPTION
#define MORE(field, name, type, high, argument, help) {name, #type},
#include "options/program_options.def"
#undef MORE
};

static const struct setting {
    const char *name;
    const char *good, *other; /* two right values */
    const char *without_unit; /* a number that was meant in another unit, or NULL */
} settings[] = {
    {"host", "10.0.0.1", "::1", "3001"},
    {"rpc-port", "4001", "4002", NULL},
    {"gossip-port", "8946", "8947", NULL},
    {"seed", "node1.example.org", "[fd00::1]:7946", "7946"},
    {"replicas", "3", "5", NULL},
    {"write-quorum", "2", "3", NULL},
    {"read-quorum", "2", "3", NULL},
    {"strict-quorum", "yes", "no", NULL},
    {"handoff-interval", "1000", "200", "60"},
    {"probe-interval", "1000", "200", "30"},
    {"store", "rocksdb", "memory", NULL},
    {"cluster", "office", "lab", NULL},
    {"name", "n1", "10.0.0.1:3001", NULL},
    {"zone", "rack-1", "2", NULL},
    {"weight", "200", "50", "2"},
    {"partitions", "256", "512", NULL},
    {"data", "/srv/my data", "d1", NULL},
    {"log-level", "info", "debug", NULL},
    {"disk", "/srv/disk1", "/dev/disk/by-path/pci-0000:00:1f.2", NULL},
    {"cache-size", "256", "64", "16"},
    {"expect", "3", "5", NULL},
    {"witness", "yes", "no", NULL},
    {"advertise", "192.0.2.1", "gate.example.org", "13001"},
    {"advertise-rpc-port", "13001", "13002", NULL},
    {"advertise-gossip-port", "17946", "17947", NULL},
    {"secret-file", "/etc/secret", "secret~", NULL},
    {"http", "8080", "[::]:8080", NULL},
    {"http-cert", "/etc/a.pem", "b.pem", NULL},
    {"s3", "9000", "0.0.0.0:9000", NULL},
    {"s3-cert", "/etc/a.pem", "b.pem", NULL},
    {"s3-domain", "s3.example.org", "example.org", NULL},
};

enum place { COMMAND_LINE, CONFIG_FILE, DASH_O, PLACE_COUNT };
enum outcome { SILENT, WARNED, REFUSED };

static struct mount_options parsed;
static char message[2000]; /* the refusal, or the last warning */

static void keep_warning(void *arg, const char *line)
{
    *(enum outcome *)arg = WARNED;
    snprintf(message, sizeof message, "%s", line);
}

/* Parses `words`, which end with NULL, after a mount point. Leaves the options in `parsed`. */
static enum outcome parse(const char *const *words)
{
    char *argv[8] = {base_format("mount.toystore"), base_format("/mnt")};
    int argc = 2;
    while (*words != NULL)
        argv[argc++] = base_format("%s", *words++);
    mount_options_free(&parsed);
    message[0] = '\0';
    enum outcome outcome = REFUSED;
    if (mount_options_parse(&parsed, argc, argv, "", message, sizeof message) == PARSE_GO) {
        outcome = SILENT;
        mount_options_warn(&parsed, keep_warning, &outcome);
    }
    while (argc > 0)
        free(argv[--argc]);
    return outcome;
}

static enum outcome parse_file(const char *text)
{
    char path[64];
    int fd = memfd_create("config", 0);
    assert_int_equal(write(fd, text, strlen(text)), strlen(text));
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    enum outcome outcome = parse((const char *[]){"--config", path, NULL});
    close(fd);
    return outcome;
}

static enum outcome parse_at(enum place place, const char *name, const char *value)
{
    char text[300];
    snprintf(text, sizeof text, "%s%s%s%s", place == COMMAND_LINE ? "--" : "", name,
             place == CONFIG_FILE ? " = " : "=", value);
    if (place == CONFIG_FILE)
        return parse_file(text);
    return parse(place == DASH_O ? (const char *[]){"-o", text, NULL}
                                 : (const char *[]){text, NULL});
}

static const struct setting *setting_of(const struct option_line *option)
{
    for (size_t i = 0; i < ARRAY_COUNT(settings); i++)
        if (strcmp(settings[i].name, option->name) == 0)
            return &settings[i];
    fail_msg("--%s has no row in `settings`", option->name);
    return settings;
}

static bool has_type(const struct option_line *option, const char *type)
{
    return strcmp(option->type, type) == 0;
}

/* Takes `value` over. In -o, a comma ends the value, and the error names the next word. */
static void expect_notice(enum place place, const char *name, char *value)
{
    if (parse_at(place, name, value) == SILENT)
        fail_msg("%s = %s is taken in silence in place %d", name, value, place);
    if (strstr(message, name) == NULL && (place != DASH_O || strchr(value, ',') == NULL))
        fail_msg("%s = %s: the message does not name the option: %s", name, value, message);
    free(value);
}

static void expect_silence(enum place place, const char *name, const char *value)
{
    if (parse_at(place, name, value) != SILENT)
        fail_msg("%s = %s in place %d: %s", name, value, place, message);
}

static void right_values_are_silent(void **state)
{
    (void)state;
    for (const struct option_line *option = options; option < options + ARRAY_COUNT(options);
         option++) {
        const struct setting *setting = setting_of(option);
        for (enum place place = 0; place < PLACE_COUNT; place++) {
            expect_silence(place, option->name, setting->good);
            expect_silence(place, option->name, setting->other);
        }
        char *commented = base_format("%s # 2 of them, ~ $1", setting->good);
        expect_silence(CONFIG_FILE, option->name, commented);
        free(commented);
    }
}

static void check_mistakes(enum place place, const char *name, const char *good, bool is_flag)
{
    static const char *const separators[] = {",", ", ", " ", ";"};
    static const char *const endings[] = {"#why", " ; why", " // why", ";", ","};
    static const char *const values[] = {"~",       "~/x",  "~alice/x", "$HOME/x",
                                         "/srv/d*", "none", "“a”"};
    static const char *const switches[] = {"on", "off", "Off", "yes", "no", "true", "false"};
    for (size_t i = 0; i < ARRAY_COUNT(separators); i++)
        expect_notice(place, name, base_format("%s%s%s", good, separators[i], good));
    expect_notice(place, name, base_format("[%s, %s]", good, good));
    for (size_t i = 0; i < ARRAY_COUNT(endings) - (place == DASH_O); i++)
        expect_notice(place, name, base_format("%s%s", good, endings[i]));
    for (size_t i = 0; i < ARRAY_COUNT(values); i++)
        expect_notice(place, name, base_format("%s", values[i]));
    for (size_t i = 0; i < ARRAY_COUNT(switches) && !is_flag; i++)
        expect_notice(place, name, base_format("%s", switches[i]));
    if (place == CONFIG_FILE)
        return;
    /* The environment files of containers and systemd leave these in a value. */
    expect_notice(place, name, base_format("%s # why", good));
    expect_notice(place, name, base_format("\"%s\"", good));
    expect_notice(place, name, base_format("%s\r", good));
}

static void no_mistake_is_silent(void **state)
{
    (void)state;
    for (const struct option_line *option = options; option < options + ARRAY_COUNT(options);
         option++) {
        const struct setting *setting = setting_of(option);
        for (enum place place = 0; place < PLACE_COUNT; place++) {
            check_mistakes(place, option->name, setting->good, has_type(option, "FLAG"));
            if (setting->without_unit != NULL)
                assert_int_equal(parse_at(place, option->name, setting->without_unit), WARNED);
        }
    }
}

static void a_second_line_is_noticed(void **state)
{
    (void)state;
    for (const struct option_line *option = options; option < options + ARRAY_COUNT(options);
         option++) {
        const struct setting *setting = setting_of(option);
        char *text = base_format("%s = %s\n%s = %s\n", option->name, setting->good, option->name,
                                 setting->other);
        bool is_list = has_type(option, "LIST") || has_type(option, "DIRS");
        assert_int_equal(parse_file(text), is_list ? SILENT : WARNED);
        free(text);
    }
    assert_int_equal(parse((const char *[]){"--data", "/a", "--data", "/b", NULL}), WARNED);
    assert_int_equal(parse((const char *[]){"-o", "http=8080,http=8081", NULL}), WARNED);
    assert_int_equal(parse((const char *[]){"--weight", "50", "--weight", "70", NULL}), SILENT);
}

static void flags_take_on_and_off(void **state)
{
    (void)state;
    for (enum place place = 0; place < PLACE_COUNT; place++) {
        expect_silence(place, "witness", "off");
        assert_int_equal(parsed.more.witness, FLAG_NO);
        expect_silence(place, "witness", "On");
        assert_int_equal(parsed.more.witness, FLAG_YES);
        expect_silence(place, "strict-quorum", "on");
        assert_true(parsed.config.strict_quorum);
        expect_silence(place, "strict-quorum", "off");
        assert_false(parsed.config.strict_quorum);
    }
    assert_int_equal(parse((const char *[]){"--strict-quorum", "off", NULL}), WARNED);
    assert_int_equal(parse((const char *[]){"-o", "acl=off", NULL}), REFUSED);
    assert_non_null(strstr(message, "takes no value"));
    assert_int_equal(parse((const char *[]){"-s", "-o", "acl=off", NULL}), SILENT);
}

/* A node that runs with such a value must find its data and its zone again. */
static void a_warning_keeps_the_value(void **state)
{
    (void)state;
    assert_int_equal(parse_file("data = ~/x\nzone = a, b\ndisk = /a,/b\nweight = 2\n"), WARNED);
    assert_string_equal(parsed.config.data, "~/x");
    assert_string_equal(parsed.config.zone, "a, b");
    assert_string_equal(parsed.more.disks[0], "/a,/b");
    assert_int_equal(parsed.config.weight, 2);
    assert_int_equal(parse_file("zone = rack #2\n"), WARNED);
    assert_string_equal(parsed.config.zone, "rack");
}

static void options_of_mounts_are_checked(void **state)
{
    (void)state;
    check_mistakes(DASH_O, "timeout", "30", false);
    check_mistakes(DASH_O, "notify", "on", true);
    for (size_t i = 0; i < 2; i++) {
        expect_notice(DASH_O, i == 0 ? "cache" : "locks", base_format("off"));
        expect_notice(DASH_O, i == 0 ? "cache" : "locks", base_format("none # why"));
    }
    check_mistakes(DASH_O, "conflicts", "show", false);
    assert_int_equal(parse_at(DASH_O, "timeout", "3000"), WARNED);
    assert_int_equal(parse_at(DASH_O, "config", "~/toystore.conf"), REFUSED);
    expect_silence(DASH_O, "config", "/dev/null");
}

static int free_options(void **state)
{
    (void)state;
    mount_options_free(&parsed);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(right_values_are_silent),
                                       cmocka_unit_test(no_mistake_is_silent),
                                       cmocka_unit_test(a_second_line_is_noticed),
                                       cmocka_unit_test(flags_take_on_and_off),
                                       cmocka_unit_test(a_warning_keeps_the_value),
                                       cmocka_unit_test(options_of_mounts_are_checked)};
    return cmocka_run_group_tests(tests, NULL, free_options);
}
