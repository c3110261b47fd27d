/* fault: what can go wrong. */
#ifndef TOYSTORE_SIM_FAULT_H
#define TOYSTORE_SIM_FAULT_H

/* FAULT(constant, function, name) */
#define FAULTS(F)                                                                                  \
    F(KILL, fault_kill, "kill")                                                                    \
    F(LEAVE, fault_leave, "leave")                                                                 \
    F(KILL_MIDWAY, fault_kill_midway, "kill-midway")                                               \
    F(KILL_ALL, fault_kill_all, "kill-all")                                                        \
    F(POWER, fault_power, "power")                                                                 \
    F(POWER_ALL, fault_power_all, "power-all")                                                     \
    F(PAUSE, fault_pause, "pause")                                                                 \
    F(SPLIT, fault_split, "split")                                                                 \
    F(ONE_WAY, fault_one_way, "one-way")                                                           \
    F(BREAK, fault_break, "break")                                                                 \
    F(CLOCK, fault_clock, "clock")                                                                 \
    F(FULL, fault_full, "full")                                                                    \
    F(DAMAGE, fault_damage, "damage")                                                              \
    F(RUIN, fault_ruin, "ruin")                                                                    \
    F(JOIN, fault_join, "join")                                                                    \
    F(AWAY, fault_away, "away")                                                                    \
    F(REMOVE, fault_remove, "remove")                                                              \
    F(WEIGHT, fault_weight, "weight")                                                              \
    F(DAYS, fault_days, "days")                                                                    \
    F(DRIFT, fault_drift, "drift")                                                                 \
    F(SHATTER, fault_shatter, "shatter")                                                           \
    F(LOSE_LOG, fault_lose_log, "lose-log")                                                        \
    F(LOSE_TABLE, fault_lose_table, "lose-table")                                                  \
    F(LOSE_HOUR, fault_lose_hour, "lose-hour")                                                     \
    F(COPIES, fault_copies, "copies")                                                              \
    F(RESTART_ALL, fault_restart_all, "restart-all")                                               \
    F(CLOCKS_WRONG, fault_clocks_wrong, "clocks-wrong")                                            \
    F(FILL, fault_fill, "fill")                                                                    \
    F(SECTOR, fault_sector, "sector")                                                              \
    F(ALL_SECTORS, fault_all_sectors, "all-sectors")                                               \
    F(DISK, fault_disk, "disk")                                                                    \
    F(STRIPE, fault_stripe, "stripe")                                                              \
    F(OUTAGE, fault_outage, "outage")                                                              \
    F(REPLACE, fault_replace, "replace")                                                           \
    F(STALL, fault_stall, "stall")                                                                 \
    F(STORAGE_DOWN, fault_storage_down, "storage-down")                                            \
    F(SLEEP, fault_sleep, "sleep")                                                                 \
    F(REPAIR, fault_repair, "repair")

enum fault {
#define F(constant, function, name) FAULT_##constant,
    FAULTS(F)
#undef F
        FAULT_COUNT
};

struct sim;
void fault_power_all(struct sim *sim); /* only in plans with `total_loss` */
void fault_storage_down(struct sim *sim);
/* fault_rot.c */
void fault_lose_log(struct sim *sim);
void fault_lose_table(struct sim *sim);
void fault_lose_hour(struct sim *sim);
/* fault_disk.c */
void fault_sector(struct sim *sim);
void fault_all_sectors(struct sim *sim);
void fault_disk(struct sim *sim);
void fault_stripe(struct sim *sim);

extern const char *const fault_names[FAULT_COUNT];

#endif
