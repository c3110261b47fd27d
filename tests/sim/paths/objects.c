/* objects: the contents of objects, and the oracle for the changes and reads of keys. */
#include "sim/paths/paths.h"

uint32_t object_new(struct sim *sim, uint32_t size)
{
    struct paths *paths = paths_of(sim);
    uint32_t object = ++paths->object_count;
    assert(object < OBJECTS_MAX && size >= sizeof object && size <= KEPT_SIZE);
    paths->objects[object] = (struct path_object){.size = size, .origin = object};
    return object;
}

struct slice object_bytes(const struct sim *sim, uint32_t object)
{
    static uint32_t words[KEPT_SIZE / sizeof(uint32_t)];
    const struct path_object *described = &paths_of(sim)->objects[object];
    words[0] = object;
    for (uint32_t i = 1; i * sizeof *words < described->size; i++)
        words[i] = described->origin << 16 | i;
    return slice_of(words, described->size);
}

uint32_t object_identify(struct sim *sim, const char *path, struct slice bytes)
{
    uint32_t object = 0;
    if (bytes.size >= sizeof object)
        memcpy(&object, bytes.data, sizeof object);
    if (object == 0 || object > paths_of(sim)->object_count ||
        !slice_equal(bytes, object_bytes(sim, object)))
        sim_fail(sim, "%s has %zu bytes that nobody has written (object %u?)", path, bytes.size,
                 object);
    return object;
}

bool object_is_absent(int error)
{
    return error == -ENOENT || error == -ENOTDIR || error == -EISDIR;
}

void key_check_read(struct sim *sim, const struct path_key *key, uint32_t object, uint32_t tick)
{
    if (cell_allows(&key->cell, object, tick))
        return;
    if (object == 0)
        sim_fail(sim, "%s was acknowledged, and is not at its path", key->path);
    sim_fail(sim, "%s has object %u, which was refused, replaced or never put there", key->path,
             object);
}

void change_begin(struct server *server, uint32_t object)
{
    struct sim *sim = server->sim;
    server->began = ++paths_of(sim)->tick;
    trace_say(sim, &sim->nodes[server->mount->node], "paths: %s becomes object %u, condition %u",
              server->path, object, server->condition);
    if (server->key != NULL)
        server->write = cell_begin(&server->key->cell, object, server->began);
}

static bool may_exist(const struct cell *cell, uint32_t tick)
{
    for (size_t i = 0; i < cell->count; i++)
        if (cell->writes[i].value != 0 && cell_shows(cell, &cell->writes[i], tick))
            return true;
    return false;
}

static void check_condition(const struct server *server)
{
    struct sim *sim = server->sim;
    if (server->condition == IF_ABSENT && !cell_allows(&server->key->cell, 0, server->began))
        sim_fail(sim, "an exclusive installation has replaced %s", server->path);
    if (server->condition != IF_FOUND)
        return;
    struct path_object *found = &paths_of(sim)->objects[server->found];
    if ((found->is_replaced && !found->is_installed_twice) ||
        !cell_allows(&server->key->cell, server->found, server->began))
        sim_fail(sim, "a change of %s succeeds, though object %u of its condition was replaced",
                 server->path, server->found);
    found->is_replaced = true;
}

void change_end(struct server *server, int error)
{
    struct sim *sim = server->sim;
    trace_say(sim, &sim->nodes[server->mount->node], "paths: the change of %s ends: %d",
              server->path, error);
    if (server->mount->dead)
        return;
    if (server->note != NULL)
        server->note->told = error == 0;
    if (server->key == NULL)
        return;
    struct cell_write *write = &server->key->cell.writes[server->write];
    write->refused = error == -EEXIST || error == -ECANCELED || object_is_absent(error);
    if (error == -EEXIST && !may_exist(&server->key->cell, server->began))
        sim_fail(sim, "%s is said to exist, and does not", server->path);
    if (write->value == 0 && object_is_absent(error))
        key_check_read(sim, server->key, 0, server->began);
    if (error < 0)
        return;
    check_condition(server);
    write->ended = write->confirmed = ++paths_of(sim)->tick;
}
