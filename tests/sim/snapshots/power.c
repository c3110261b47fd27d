/* power: cuts the power of all nodes soon after a snapshot is listed, once per seed, and then
 * reads every snapshot that was listed before the cut
 * (protocol/snapshot-durability.md#the-barrier).
 *
 * The cut happens in a forked copy of the simulation, because most workloads rely on writes that
 * they have not synced. The seed itself goes on as if nothing had happened, and fails if the copy
 * does. */
#include "sim/snapshots/snapshots.h"

#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "sim/client.h"

enum { LAST_WRITES = 6, LAST_WRITES_US = 1200 * MS };

static void on_last_write(struct sim *sim, struct sim_event *event)
{
    (void)event;
    snapshots_write(sim);
}

/* Replaces what the snapshot shows, for long enough that some logs are synced and others not. */
static void write_until_cut(struct sim *sim)
{
    uint64_t span_us = snapshots_between(sim, 1, LAST_WRITES_US);
    for (unsigned i = 0; i < LAST_WRITES; i++)
        sim_at(sim, sim->now_us + snapshots_between(sim, 1, span_us), on_last_write);
    sim_loop_until(sim, sim->now_us + span_us);
}

static void cut_all(struct sim *sim)
{
    struct known_snapshot *listed[KNOWN_SNAPSHOTS_MAX];
    for (unsigned i = 0; i < sim->node_count; i++)
        if (sim->nodes[i].state == NODE_UP)
            snapshots_list(sim, &sim->nodes[i], listed);
    trace_say(sim, NULL, "snapshots: all nodes lose their power, in a copy of the simulation");
    sim->plan.total_loss = true;
    clients_stop(sim);
    snapshots_stop(sim);
    bool loses_all = snapshots_chance(sim, 75);
    for (unsigned i = 0; i < sim->node_count; i++) {
        if (loses_all)
            body_model_lose_unsynced(&sim->nodes[i].bodies);
        if (sim->nodes[i].state != NODE_NEW)
            node_lose_power(sim, &sim->nodes[i]);
    }
}

static void cut_and_read(struct sim *sim)
{
    struct snapshots *snapshots = sim->snapshots;
    snapshots->verifying = false;
    sim->healed = true; /* no further fault begins */
    sim->healed_us = sim->now_us + LAST_WRITES_US;
    write_until_cut(sim);
    cut_all(sim);
    size_t known_count = snapshots->known_count;
    faults_heal(sim);
    sim_wait_for(sim, check_settled, 120 * SECOND, "the cluster does not recover");
    sim_wait_for(sim, snapshots_busy, 120 * SECOND, "the cluster does not recover");
    sim_loop_until(sim, sim->now_us + RECONNECTED_AFTER_US);
    snapshots->verifying = true;
    snapshots_read_listed(sim, known_count, KNOWN_SNAPSHOTS_MAX);
}

/* Runs in the child process, and sends the reason of a failure to `fd`. */
[[noreturn]] static void run_copy(struct sim *sim, int fd)
{
    if (setjmp(sim->failure) == 0) {
        cut_and_read(sim);
        sim->reason[0] = '\0';
    }
    trace_say(sim, NULL, "snapshots: the copy of the simulation ends");
    fflush(stdout);
    _exit(write(fd, sim->reason, strlen(sim->reason)) < 0);
}

static void cut_power_in_copy(struct sim *sim)
{
    char reason[sizeof sim->reason] = {0};
    int fds[2], status = 0;
    sim->snapshots->power_was_cut = true;
    fflush(stdout);
    pid_t child = pipe(fds) == 0 ? fork() : -1;
    if (child < 0)
        sim_fail(sim, "the simulation cannot be copied for a power cut");
    if (child == 0)
        run_copy(sim, fds[1]);
    close(fds[1]);
    ssize_t size = read(fds[0], reason, sizeof reason - 1);
    close(fds[0]);
    if (waitpid(child, &status, 0) != child || status != 0 || size != 0)
        sim_fail(sim, "after a power cut of all nodes: %s", size > 0 ? reason : "a crash");
}

static bool has_lost_bodies(const struct sim_node *node)
{
    for (size_t i = 0; i < node->bodies.count; i++)
        if (node->bodies.bodies[i].synced && node->bodies.bodies[i].state != MODEL_INTACT)
            return true;
    return false;
}

/* Not even fsynced data survives a power cut of all nodes on top of every other fault: a copy that
 * replaces a lost one needs time to become durable. */
static bool fsynced_data_would_survive(struct sim *sim)
{
    unsigned losers = 0;
    for (unsigned i = 0; i < sim->node_count; i++) {
        const struct sim_node *node = &sim->nodes[i];
        if (node->forgot && check_forgetful(&sim->nodes[i]))
            return false;
        losers += has_lost_bodies(node);
    }
    return losers <= 1 && !sim->reduced;
}

void snapshots_cut_power_if_due(struct sim *sim)
{
    struct snapshots *snapshots = sim->snapshots;
    bool is_new = snapshots->known_count > snapshots->known_before;
    snapshots->known_before = snapshots->known_count;
    /* Before an upgrade has ended, snapshots are not durable. */
    if (is_new && !snapshots->power_was_cut && sim->versions == NULL &&
        snapshots->known_count > sim->seed % 7 && fsynced_data_would_survive(sim))
        cut_power_in_copy(sim);
}

void snapshots_cut_power_at_last(struct sim *sim)
{
    if (!sim->snapshots->power_was_cut)
        cut_power_in_copy(sim);
}
