/* The command key: adds, lists and revokes the access keys of the S3 endpoint. All keys are in one
 * record, which is changed by a conditional put. A secret key is printed only by `key add`. */
#include "base/stdout_errors.h"
#include "cli/cli.h"
#include "client/settings/admin_change_log.h"
#include "client/files/lookup.h"
#include "client/settings/setting_update.h"
#include "client/settings/snapshot_settings.h"
#include "cli/json_file_names.h"
#include "cli/parse/s3_credentials.h"
#include "cli/path_argument.h"
#include "s3/auth/access_keys.h"
#include "s3/auth/key_permissions.h"
#include "fs/core/store/keys.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

enum { TRIES_MAX = 100, ID_SIZE = 20, SECRET_SIZE = 40 };

/* ---- the record ---- */

struct key_record {
    enum toystore_status status;
    struct toystore_op op; /* version of the access keys' record; unset if there is no record */
    struct s3_access_keys keys;
    bool decoded;
};

static void record_on_read(void *arg, const struct toystore_result *result)
{
    struct key_record *record = arg;
    bool exists = result->status == TOYSTORE_OK && result->version_count > 0;
    record->status = result->status;
    if (exists)
        record->op = result->versions[0].op;
    record->decoded = s3_access_keys_decode(
        exists ? slice_from(result->versions[0].value) : slice_str(""), &record->keys);
}

/* Reads and decodes the record of all S3 access keys, with a quorum. Returns the exit status. The
 * caller frees ret->keys whatever the result. */
static int record_read(struct store_client *client, struct key_record *ret)
{
    struct toystore_request get = {
        .type = TOYSTORE_GET, .key = client_key(S3_ACCESS_KEYS_RECORD), .strict = 1};
    *ret = (struct key_record){.decoded = false};
    if (!remote_call(client->remote, &get, record_on_read, ret))
        return client_finish(client, false);
    if (ret->status != TOYSTORE_OK && ret->status != TOYSTORE_NOT_FOUND)
        return client_complain("cannot read the access keys", toystore_status_meaning(ret->status));
    if (!ret->decoded)
        return client_complain("cannot read the access keys",
                               "a newer toystore wrote them; upgrade this program");
    return EXIT_DONE;
}

/* Changes the keys in memory. Returns the reason why it cannot, or NULL. It may complete `logged`,
 * which is announced after the first call. */
typedef const char *change_fn(struct s3_access_keys *keys, const struct s3_access_key *key,
                              struct logged_change *logged);

struct key_edit {
    change_fn *change;
    const struct s3_access_key *key;
    struct logged_change *logged;
};

/* A refused change is not logged, because a refused word may be a mistyped secret. */
static bool record_edit(struct store_client *client, void *arg, struct toystore_op *ret_version,
                        struct buf *ret_value)
{
    const struct key_edit *edit = arg;
    struct key_record record;
    client->exit_status = record_read(client, &record);
    const char *refusal = client->exit_status == EXIT_DONE
                              ? edit->change(&record.keys, edit->key, edit->logged)
                              : NULL;
    if (refusal) {
        client_complain(edit->key->name, refusal);
        client->exit_status = EXIT_NO;
    }
    if (client->exit_status == EXIT_DONE)
        s3_access_keys_encode(&record.keys, ret_value);
    *ret_version = record.op;
    s3_access_keys_free(&record.keys);
    return client->exit_status == EXIT_DONE;
}

/* Reads the access keys, applies `change` to them and writes them back. Starts again if another
 * command changed the record meanwhile. Returns the exit status. */
static int record_change(struct cli *cli, change_fn *change, const struct s3_access_key *key,
                         struct logged_change *logged)
{
    struct store_client *client = &cli->client;
    struct setting_change update = {S3_ACCESS_KEYS_RECORD, TRIES_MAX, .logged = logged,
                                    .edit = record_edit,
                                    .arg = &(struct key_edit){change, key, logged}};
    enum toystore_status status;
    enum setting_end end = setting_apply(client, update, &status);
    if (end != SETTING_ANSWERED)
        return change_log_end(client->remote, logged,
                              client_finish_put(client, end != SETTING_DISCONNECTED));
    if (status != TOYSTORE_OK)
        client_say("%s: cannot change the access keys: %s; see toystore key ls", key->name,
                   toystore_status_meaning(status));
    return change_log_end(client->remote, logged, client_exit_of(status));
}

/* Returns the index of the access key whose name or ID is `word`, or keys->count if there is none.
 * Names and IDs are all distinct. */
static size_t find_key(const struct s3_access_keys *keys, const char *word)
{
    size_t i = 0;
    while (i < keys->count && strcmp(keys->items[i].name, word) != 0 &&
           strcmp(keys->items[i].id, word) != 0)
        i++;
    return i;
}

/* ---- key ls ---- */

static void set_directories(json_t *object, const char *key,
                            const struct s3_directories *directories)
{
    struct slice paths[sizeof directories->text / 2];
    size_t count = 0;
    S3_DIRECTORIES_EACH(path, directories)
    {
        paths[count++] = slice_str(path);
    }
    json_names_set_array(object, key, paths, count);
}

/* "below" is the first directory. Only "directories" has all of them. */
static json_t *key_json(const struct s3_access_key *key)
{
    struct s3_grant grant;
    s3_grant_decode(key->below, key->read_only, &grant);
    json_t *json = json_pack("{s:s, s:s}", "name", key->name, "access_key", key->id);
    json_names_set(json, "below", slice_str(grant.below.text));
    json_object_set_new(json, "read_only", json_boolean(grant.read_only));
    json_object_set_new(json, "created", json_integer((json_int_t)key->created_s));
    set_directories(json, "directories", &grant.below);
    json_object_set_new(json, "append_only", json_boolean(grant.append_only));
    set_directories(json, "except", &grant.except);
    json_object_set_new(json, "bypass_governance", json_boolean(grant.bypass_governance));
    return json;
}

/* Returns the grant's directories and special rights in words. The caller frees the text. */
static char *describe_scope(const struct s3_grant *grant)
{
    static const char except[] = " (read-write: ", bypass[] = " (bypasses governance)";
    struct buf text = {0};
    s3_directories_format(&grant->below, &text);
    buf_append(&text, "/", text.size == 0);
    if (grant->except.text[0] != '\0') {
        buf_append(&text, except, strlen(except));
        s3_directories_format(&grant->except, &text);
        buf_append(&text, ")", 1);
    }
    buf_append(&text, bypass, grant->bypass_governance ? strlen(bypass) : 0);
    char *words = base_string(buf_slice(&text));
    buf_free(&text);
    return words;
}

static void print_json(json_t *json)
{
    json_names_print(json, 0);
    json_decref(json);
}

static void print_table(const struct s3_access_keys *keys)
{
    size_t name_width = strlen("name"), id_width = strlen("access key");
    for (size_t i = 0; i < keys->count; i++) {
        name_width = max_size(name_width, strlen(keys->items[i].name));
        id_width = max_size(id_width, strlen(keys->items[i].id));
    }
    printf("%-*s  %-*s  %-10s  %-11s  directory\n", (int)name_width, "name", (int)id_width,
           "access key", "created", "access");
    for (size_t i = 0; i < keys->count; i++) {
        const struct s3_access_key *key = &keys->items[i];
        time_t created = (time_t)key->created_s;
        struct tm parts;
        char day[16] = "";
        if (localtime_r(&created, &parts))
            strftime(day, sizeof day, "%Y-%m-%d", &parts);
        struct s3_grant grant;
        s3_grant_decode(key->below, key->read_only, &grant);
        char *scope = describe_scope(&grant);
        printf("%-*s  %-*s  %-10s  %-11s  %s\n", (int)name_width, key->name, (int)id_width, key->id,
               day, s3_grant_access(&grant), quote_text(scope));
        free(scope);
    }
}

static int list_keys(struct cli *cli)
{
    struct key_record record;
    int status = record_read(&cli->client, &record);
    if (status == EXIT_DONE && cli->json) {
        json_t *all = json_array();
        for (size_t i = 0; i < record.keys.count; i++)
            json_array_append_new(all, key_json(&record.keys.items[i]));
        print_json(all);
    } else if (status == EXIT_DONE && record.keys.count == 0) {
        fprintf(stderr, "toystore: there are no access keys; create one with toystore key add\n");
    } else if (status == EXIT_DONE) {
        print_table(&record.keys);
    }
    s3_access_keys_free(&record.keys);
    return status;
}

/* ---- key rm ---- */

/* The user may have named the key by its ID, which does not belong in the log. */
static const char *remove_from(struct s3_access_keys *keys, const struct s3_access_key *key,
                               struct logged_change *logged)
{
    size_t at = find_key(keys, key->name);
    if (at == keys->count)
        return "no such access key; see toystore key ls";
    if (logged->state == LOGGED_NOT_BEGUN)
        *logged = change_describe("key", "revoked the S3 key %s", keys->items[at].name);
    memmove(&keys->items[at], &keys->items[at + 1], (--keys->count - at) * sizeof *key);
    return NULL;
}

static int remove_key(struct cli *cli)
{
    struct logged_change logged = {.state = LOGGED_NOT_BEGUN};
    int status =
        record_change(cli, remove_from, &(struct s3_access_key){.name = cli->argv[2]}, &logged);
    if (status == EXIT_DONE && cli->json)
        print_json(json_pack("{s:s}", "removed", cli->argv[2]));
    return status;
}

/* ---- key add ---- */

static const char *add_to(struct s3_access_keys *keys, const struct s3_access_key *key,
                          struct logged_change *logged)
{
    (void)logged;
    if (find_key(keys, key->name) < keys->count)
        return "an access key with this name exists; choose another name, or remove that key";
    if (find_key(keys, key->id) < keys->count)
        return "this access key exists under another name; see toystore key ls";
    if (keys->count == S3_ACCESS_KEYS_MAX)
        return "the limit of 700 access keys is reached; remove one first";
    keys->items[keys->count++] = *key;
    return NULL;
}

/* Fills `text` with `size` random characters from `alphabet` and a NUL. Returns false if
 * getrandom() fails. Each character has five random bits, so a secret key has 200. Letters and
 * digits need no quoting in shells, URLs or configuration files. */
static bool generate(char *text, size_t size, const char alphabet[32])
{
    if (getrandom(text, size, 0) != (ssize_t)size)
        return false;
    for (size_t i = 0; i < size; i++)
        text[i] = alphabet[(uint8_t)text[i] % 32];
    text[size] = '\0';
    return true;
}

/* Reads an existing access key ID and secret key into `key`: from standard input, with `pair` as
 * their storage, or, if that is a terminal or empty, from AWS_ACCESS_KEY_ID and
 * AWS_SECRET_ACCESS_KEY. Neither source shows up in the list of processes. Returns what is wrong
 * with the input, or NULL. */
static const char *import(struct key_pair *pair, struct s3_access_key *key)
{
    static char input[KEY_PAIR_INPUT_MAX + 1];
    size_t size = isatty(STDIN_FILENO) ? 0 : fread(input, 1, sizeof input, stdin);
    key->id = size > 0 ? pair->id : getenv("AWS_ACCESS_KEY_ID");
    key->secret = size > 0 ? pair->secret : getenv("AWS_SECRET_ACCESS_KEY");
    if (ferror(stdin) && errno != EBADF)
        return "cannot read standard input; redirect it from the file that has the keys";
    if (size > 0)
        return key_pair_parse(slice_of(input, size), pair);
    return key->id && key->secret
               ? NULL
               : "--import needs the access key and the secret key on standard input, or in "
                 "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";
}

static void warn_unless_directory(struct cli *cli, const char *below)
{
    struct lookup lookup;
    bool found = lookup_run(&cli->client, LOOKUP_ENTRY, below, &lookup);
    if (found ? !S_ISDIR(lookup.attr.st_mode) : lookup_is_absent(&lookup))
        client_say("warning: %s is not a directory; create it to use this key", quote_name(below));
    lookup_free(&lookup);
}

static void print_added(const struct cli *cli, const struct s3_access_key *key)
{
    if (cli->json) {
        json_t *json = key_json(key);
        json_object_set_new(json, "secret_key", json_string(key->secret));
        print_json(json);
    } else if (!cli->import) {
        printf("AWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%s\n", key->id, key->secret);
    }
}

/* Adds every value of the option `id` to `ret`, as a path in the store. Returns the exit status. */
static int read_directories(struct cli *cli, enum cli_option_id id, struct s3_directories *ret)
{
    struct command command = *command_find("key");
    command.path.option = id;
    for (size_t i = 0; i < cli->text_count; i++) {
        if (cli->texts[i].option != (int)id)
            continue;
        struct cli copy = *cli; /* a path in a mount selects a node, but this command has one */
        struct path_argument path;
        *command_option_text(&copy, id) = cli->texts[i].value;
        bool resolved = path_argument_resolve(&copy, &command, &path) &&
                        path_argument_check_cluster(&copy, &path) &&
                        path_argument_check_store(&copy, &path);
        const char *problem = NULL;
        if (resolved && path.key[0] == '\0')
            problem = "takes a directory other than the root; without --below, a key is for the "
                      "whole store";
        else if (resolved && !s3_directories_add(ret, slice_str(path.key)))
            problem = "the directories of one key can have at most 1000 bytes";
        path_argument_free(&path);
        if (problem)
            client_complain(cli_options[id].spelling, problem);
        if (problem || !resolved)
            return problem ? EXIT_USAGE : copy.client.exit_status;
    }
    return EXIT_DONE;
}

/* `below` and `read_only` are the encoding of `grant`. */
static int add_encoded(struct cli *cli, const struct s3_grant *grant, const char *below,
                       bool read_only)
{
    char id[ID_SIZE + 1] = "TS", secret[SECRET_SIZE + 1];
    struct key_pair imported = {0};
    struct s3_access_key key = {.name = cli->argv[2],
                                .id = id,
                                .secret = secret,
                                .below = below,
                                .read_only = read_only,
                                .created_s = time(NULL)};
    const char *problem = NULL;
    if (cli->import)
        problem = import(&imported, &key);
    else if (!generate(id + 2, ID_SIZE - 2, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567") ||
             !generate(secret, SECRET_SIZE, "abcdefghijklmnopqrstuvwxyz234567"))
        return client_complain("key add", "cannot get random numbers from the kernel");
    if (problem == NULL)
        problem = s3_access_key_check(&key);
    if (problem) {
        client_complain("key add", problem);
        return EXIT_USAGE;
    }
    char *scope = describe_scope(grant);
    struct logged_change logged =
        change_describe("key", "%s the %s S3 key %s for %s", cli->import ? "imported" : "added",
                        s3_grant_access(grant), key.name, scope);
    free(scope);
    int status = record_change(cli, add_to, &key, &logged);
    if (status != EXIT_DONE)
        return status;
    print_added(cli, &key);
    if (imported.is_ambiguous)
        client_say(
            "warning: the input is ambiguous. Its first word is now the access key, and its "
            "whole second word, with any punctuation or label, the secret key. If that is "
            "wrong, run toystore key rm %s, and import 'ID' 'SECRET' with these single quotes",
            quote_shell(key.name));
    if (!output_flush() && !cli->import)
        client_say(
            "%s: the key was added, but its secret key could not be printed; run toystore key "
            "rm %s, and add it again",
            key.name, quote_shell(key.name));
    S3_DIRECTORIES_EACH(path, &grant->below)
    {
        warn_unless_directory(cli, path);
    }
    return status;
}

static bool all_members_know_grants(struct cli *cli)
{
    return client_is_ready(&cli->client) &&
           cluster_must_allow(&cli->client, PROTOCOL_GRANTS,
                              "cannot add a key with --append-only, --bypass-governance or "
                              "several directories");
}

static int add_key(struct cli *cli)
{
    struct s3_grant grant = {.read_only = cli->secret.reads_only,
                             .append_only = cli->key.append_only,
                             .bypass_governance = cli->key.bypass_governance};
    int status = read_directories(cli, CLI_OPTION_BELOW, &grant.below);
    if (status == EXIT_DONE)
        status = read_directories(cli, CLI_OPTION_EXCEPT, &grant.except);
    if (status != EXIT_DONE)
        return status;
    struct buf encoded = {0};
    bool read_only = true;
    const char *problem = s3_grant_encode(&grant, &encoded, &read_only);
    char *below = base_string(buf_slice(&encoded));
    if (problem) {
        client_complain("key add", problem);
        status = EXIT_USAGE;
    } else if (s3_grant_is_extended(below) && !all_members_know_grants(cli)) {
        status = cli->client.exit_status;
    } else {
        status = add_encoded(cli, &grant, below, read_only);
    }
    free(below);
    buf_free(&encoded);
    return status;
}

const char *key_usage_problem(const struct cli *cli)
{
    const char *action = cli->argv[1];
    bool adds = strcmp(action, "add") == 0, lists = strcmp(action, "ls") == 0;
    if (!adds && !lists && strcmp(action, "rm") != 0)
        return "the first argument must be add, ls or rm";
    if (cli->argc != (lists ? 2 : 3))
        return lists ? "ls takes no NAME" : "add and rm need a NAME";
    if (!adds && (cli->secret.below || cli->secret.reads_only || cli->import ||
                  cli->key.append_only || cli->key.bypass_governance || cli->key.except))
        return "only key add takes these options";
    return NULL;
}

int run_key(struct cli *cli)
{
    if (strcmp(cli->argv[1], "ls") == 0)
        return list_keys(cli);
    return strcmp(cli->argv[1], "add") == 0 ? add_key(cli) : remove_key(cli);
}
