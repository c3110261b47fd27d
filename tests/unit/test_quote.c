/* Tests that quoted names keep every byte and contain no unsafe character. Real shells expand the
 * words of suggested commands. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/json.h"
#include "base/name_quoting.h"

static void ordinary_names_stay(void **state)
{
    (void)state;
    static const char *const names[] = {"", "a/b.txt", "Ann's notes", "Büro", "日本語", "-x", "😀"};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        assert_string_equal(quote_name(names[i]), names[i]);
        assert_string_equal(quote_text(names[i]), names[i]);
    }
    assert_string_equal(quote_name_bytes(slice_of(NULL, 0)), "");
    assert_string_equal(quote_shell("a/b-1.txt"), "a/b-1.txt");
    assert_string_equal(quote_shell("Büro 1"), "'Büro 1'");
}

static void other_names_get_the_escapes_of_c(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"a\nb\tc\r\033\177", "\"a\\nb\\tc\\015\\033\\177\""},
        {"a\"b\\n", "\"a\\\"b\\\\n\""},
        {"ü\n", "\"ü\\n\""},
        {"ü\351", "\"\\303\\274\\351\""},
        {"\302\233", "\"\\302\\233\""},                                     /* C1 */
        {"\342\200\250", "\"\\342\\200\\250\""},                            /* line separator */
        {"\342\200\256\342\200\254", "\"\\342\\200\\256\\342\\200\\254\""}, /* override */
        {"\342\201\246\342\201\251", "\"\\342\\201\\246\\342\\201\\251\""}, /* isolate */
        {"\300\212", "\"\\300\\212\""},                                     /* overlong newline */
        {"\355\240\200", "\"\\355\\240\\200\""},                            /* surrogate */
        {"\364\220\200\200", "\"\\364\\220\\200\\200\""},                   /* beyond Unicode */
        {"\342\200", "\"\\342\\200\""},                                     /* cut short */
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        assert_string_equal(quote_name(cases[i][0]), cases[i][1]);
        assert_string_equal(quote_text(cases[i][1]), cases[i][1]);
        assert_true(quote_is_safe(slice_str(quote_text(cases[i][0]))));
    }
    assert_string_equal(quote_name_bytes(slice_of("a\0001", 3)), "\"a\\0001\"");
    assert_string_equal(quote_text("ü \"a\\b\"\n\351"), "ü \"a\\b\"\\n\\351");
}

static void results_last_and_are_never_cut(void **state)
{
    (void)state;
    static char name[100001];
    memset(name, '\033', sizeof name - 1);
    const char *first = quote_name("first");
    errno = ENOSPC;
    for (size_t i = 0; i < QUOTE_RESULTS; i++)
        assert_int_equal(strlen(quote_name(name)), 400002);
    assert_int_equal(errno, ENOSPC);
    assert_string_equal(first, "first");
}

/* Returns true if `shell` expands `word` to exactly one argument, `name`. */
static bool expands_to(const char *shell, const char *word, const char *name)
{
    char *script = NULL;
    assert_true(asprintf(&script, "n=$1; set -- %s; [ $# = 1 ] && [ \"$1\" = \"$n\" ]", word) > 0);
    pid_t child = fork();
    if (child == 0) {
        execlp(shell, shell, "-c", script, shell, name, (char *)NULL);
        _exit(127);
    }
    int status = 0;
    assert_int_equal(waitpid(child, &status, 0), child);
    free(script);
    return status == 0;
}

static void a_shell_reads_the_name_back(void **state)
{
    (void)state;
    char every_byte[256] = "";
    char printable[96] = "";
    for (size_t i = 0; i < 255; i++)
        every_byte[i] = (char)(i + 1);
    memcpy(printable, every_byte + 31, 95);
    const char *names[] = {"",     "Ann's notes", "~",     "*",       "#a",       "$HOME",  "{a,b}",
                           "a\nb", "-\t%s\\n",    "\0331", "caf\351", every_byte, printable};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        const char *word = quote_shell(names[i]);
        assert_true(quote_is_safe(slice_str(word)));
        assert_true(expands_to("sh", word, names[i]));
        assert_true(expands_to("bash", word, names[i]));
    }
    assert_true(expands_to("bash", quote_shell("it's\\\n\n"), "it's\\\n\n"));
    assert_false(expands_to("bash", quote_shell_bytes(slice_of("a\0", 2)), "a"));
    assert_string_equal(quote_shell_operand(slice_str("-r f")), "-- '-r f'");
    assert_string_equal(quote_shell_operand(slice_str("a-")), "a-");
}

static void json_keeps_every_byte(void **state)
{
    (void)state;
    struct buf out = {0};
    struct json json = {.out = &out};
    json_text(&json, "a", "ü\"\\\n\177\302\233");
    json_text(&json, "b", "caf\351");
    buf_append(&out, "", 1);
    assert_string_equal((const char *)buf_slice(&out).data,
                        "\"a\": \"ü\\\"\\\\\\u000a\\u007f\\u009b\", "
                        "\"b\": \"caf\\\\351\", \"b_hex\": \"636166e9\"");
    out.size = 0;
    json_format(&json, NULL, "%5000s", "");
    assert_int_equal(out.size, 5004);
    buf_free(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ordinary_names_stay),
        cmocka_unit_test(other_names_get_the_escapes_of_c),
        cmocka_unit_test(results_last_and_are_never_cut),
        cmocka_unit_test(a_shell_reads_the_name_back),
        cmocka_unit_test(json_keeps_every_byte),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
