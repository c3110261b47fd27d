/* S3 keys as people keep them are read exactly, or refused. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "cli/parse/s3_credentials.h"

#define ID     "EXAMPLEKEY0123456789"
#define SECRET "example/secret+key0123456789abcdefghijk="

static void assert_reads(struct slice input, const char *id, const char *secret)
{
    struct key_pair pair;
    const char *problem = key_pair_parse(input, &pair);
    if (problem != NULL)
        fail_msg("%s: %s", (const char *)input.data, problem);
    assert_string_equal(pair.id, id);
    assert_string_equal(pair.secret, secret);
}

static void reads_common_forms(void **state)
{
    static const char *const forms[] = {
        ID " " SECRET,
        "\xef\xbb\xbf" ID "\r\n" SECRET "\r\n\x1a",
        "# backup server\n\n  " ID "\t" SECRET "\xc2\xa0 # since May\n",
        ID " \"" SECRET "\"\n",
        "'" ID "' '" SECRET "'\n",
        ID ":" SECRET "\n",
        "\"" ID "\",\"" SECRET "\"\n",
        ID "\nAWS_SECRET_ACCESS_KEY=" SECRET "\n",
        "AWS_ACCESS_KEY_ID=" ID "\nAWS_SECRET_ACCESS_KEY=" SECRET "\n",
        "export AWS_SECRET_ACCESS_KEY='" SECRET "'; export AWS_ACCESS_KEY_ID=" ID " AWS_REGION=x\n",
        "$Env:AWS_ACCESS_KEY_ID=\"" ID "\"\r\n$Env:AWS_SECRET_ACCESS_KEY=\"" SECRET "\"\r\n",
        "[old]\ntype = s3\naccess_key_id = " ID "\nsecret_access_key = " SECRET "\nacl = private\n",
        "Key name: backup\nKey ID: " ID "\nSecret key: " SECRET "\n",
        "Access key ID,Secret access key\r\n" ID "," SECRET "\r\n,\r\n",
        "Keys\nUser;Password;Secret access key;Access key ID\n\"a;\"\"b\";;\"" SECRET "\";" ID "\n",
        "{\"name\": \"a\", \"access_key\": \"" ID "\", \"secret_key\": \"" SECRET "\"}\n",
        "{\"AccessKey\": {\"AccessKeyId\": \"" ID "\", \"SecretAccessKey\": \"" SECRET "\"}}"};
    static const char utf16[] = "\xff\xfei\0d\0\r\0\n\0s\0\r\0\n\0";
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(forms); i++)
        assert_reads(slice_str(forms[i]), ID, SECRET);
    assert_reads(slice_of(utf16, sizeof utf16 - 1), "id", "s");
}

static void keeps_odd_characters(void **state)
{
    (void)state;
    assert_reads(slice_str("admin p#a:s=s,w'o\"r$d"), "admin", "p#a:s=s,w'o\"r$d");
    assert_reads(slice_str("admin '$\"odd\\\";'"), "admin", "$\"odd\\\";");
    assert_reads(slice_str("admin '#A_B=c'"), "admin", "#A_B=c");
    assert_reads(slice_str("myaccesskey mysecretkey"), "myaccesskey", "mysecretkey");
}

static void takes_two_words_literally(void **state)
{
    static const char *const secrets[] = {"$ecret-Passw0rd", "#Passw0rd123",
                                          "Passw0rd123;",    "Passw0rd123,",
                                          "my_pass=w0rd123", "Passw0rd123'",
                                          "Passw0rd123\\",   "`Passw0rd`",
                                          "<Passw0rd>",      "[Passw0rd]",
                                          ":Passw0rd",       ",Passw0rd",
                                          "=Passw0rd",       ID};
    static const char *const ids[] = {"admin", "ann@example.org", "access_key",
                                      "abcdefghijabcdefghijabcdefghijabcdefghij"};
    static const char *const gaps[] = {" ", "\t", "\n", "\r\n"};
    char text[200];
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(secrets); i++)
        for (size_t j = 0; j < ARRAY_COUNT(ids) * ARRAY_COUNT(gaps); j++) {
            const char *id = ids[j % ARRAY_COUNT(ids)];
            snprintf(text, sizeof text, "%s%s%s\n", id, gaps[j / ARRAY_COUNT(ids)], secrets[i]);
            assert_reads(slice_str(text), id, secrets[i]);
        }
    assert_reads(slice_str("admin secret=Passw0rd"), "admin", "secret=Passw0rd");
}

static void marks_two_words_with_another_reading(void **state)
{
    static const struct {
        const char *text;
        bool is_ambiguous;
    } cases[] = {{ID " :" SECRET, true},
                 {ID " ," SECRET, true},
                 {ID "\t;" SECRET "\r\n", true},
                 {ID " " SECRET ",", true},
                 {ID "\n#comment\n", true},
                 {ID " #comment", true},
                 {ID " $THE_SECRET", true},
                 {ID " <the-secret>", true},
                 {ID " secret=Passw0rd", true},
                 {"access_key =Passw0rd", true},
                 {"abcdefghijabcdefghijabcdefghijabcdefghij " ID, true},
                 {ID " " SECRET, false},
                 {ID "\r\n" SECRET "\r\n", false},
                 {ID " ':" SECRET "'", false},
                 {ID ":" SECRET, false},
                 {ID " : " SECRET, false},
                 {"myaccesskey mysecretkey", false},
                 {"admin p#a:s=s,w'o\"r$d", false}};
    struct key_pair pair;
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++)
        if (key_pair_parse(slice_str(cases[i].text), &pair) != NULL ||
            pair.is_ambiguous != cases[i].is_ambiguous)
            fail_msg("%s", cases[i].text);
}

static void refuses_what_is_unclear(void **state)
{
    static const char *const forms[] = {
        "\n",
        ID,
        ID "\n# comment\n",
        ID " " SECRET " third",
        ID " " SECRET "\nOTHER other/secret\n",
        ID " \"" SECRET,
        ID ":" SECRET "'",
        ID ":" SECRET ";",
        ID " '" SECRET "'more",
        "access_key=" ID "\nS3_PASS=" SECRET,
        "bucket:" ID ":" SECRET,
        "abcdefghijabcdefghijabcdefghijabcdefghij:" ID,
        "AWS_ACCESS_KEY_ID=" ID "\nAWS_SECRET_ACCESS_KEY=\n",
        "AWS_ACCESS_KEY_ID=" ID "\nAWS_SECRET_ACCESS_KEY=$THE_SECRET\n",
        "AWS_ACCESS_KEY_ID=" ID "\nAWS_SECRET_ACCESS_KEY=\"example\\/secret\"\n",
        "AWS_ACCESS_KEY_ID=" ID "\nAWS_SECRET_ACCESS_KEY=example/se cret+key\n",
        "AWS_ACCESS_KEY_ID=" ID "\nAWS_REGION=eu-central-1\n",
        "[a]\naccess_key=" ID "\nsecret_key=" SECRET "\n[b]\naccess_key=B\nsecret_key=" SECRET,
        "Access key ID,Secret access key\n",
        "Access key ID,Secret access key\n" ID ",'" SECRET "\n",
        "Access key ID,Secret access key\n" ID "," SECRET "\nOTHER,other/secret\n",
        "{\"access_key\": \"" ID "\",\n\"secret_key\": \"" SECRET "\"",
        ID " caf\xe9-secret"};
    struct key_pair pair;
    (void)state;
    for (size_t i = 0; i < ARRAY_COUNT(forms); i++)
        if (key_pair_parse(slice_str(forms[i]), &pair) == NULL)
            fail_msg("%s: read as %s and %s", forms[i], pair.id, pair.secret);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(reads_common_forms),
                                       cmocka_unit_test(keeps_odd_characters),
                                       cmocka_unit_test(takes_two_words_literally),
                                       cmocka_unit_test(marks_two_words_with_another_reading),
                                       cmocka_unit_test(refuses_what_is_unclear)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
