# shellcheck shell=bash disable=SC2154 # toystore-provision sets the variables
# Tasks are the provisioner's long commands. They are children of the main loop, so they hold no lock and delay no pass.
# The state of one is the suffix of its file in $scratch/tasks: wanted, running, or failed with the messages.
tasks_max=16
declare -A task_of_pid=()

task_clone() { # NODE SOURCE TARGET
    cd / && exec "${toystore[@]}" --node "$1" cp -r "$2" "$3"
}

task_remove() { # WORK_DIRECTORY
    enter_mount
    ! is_our_work "$1" || exec rm -rf --one-file-system "$1/tree"
}

# ---- in a pass ----

is_task_running() { [ -e "$scratch/tasks/$1.running" ]; }

# want_task NAME KIND ARGUMENT...: asks for the task, unless it runs. If its last run has failed, fails once instead.
want_task() {
    local task=$scratch/tasks/$1 said
    if [ -e "$task.failed" ]; then
        said=$(tail -n 3 "$task.failed")
        [ -n "$once" ] || rm "$task.failed"
        fail "$said"
    fi
    is_task_running "$1" || echo "${*:2}" >"$task.wanted"
}

# Fails if the task has started.
cancel_task() { ! is_task_running "$1" && rm -f "$scratch/tasks/$1".{wanted,failed}; }

# ---- between the passes ----

start_tasks() {
    local task words
    for task in "$scratch"/tasks/*.wanted; do
        [ ${#task_of_pid[@]} -lt $tasks_max ] || break
        read -ra words <"$task"
        task=${task%.wanted}
        mv "$task.wanted" "$task.running"
        "task_${words[0]}" "${words[@]:1}" </dev/null >"$task.running" 2>&1 &
        task_of_pid[$!]=$task
    done
}

# Succeeds if a task has ended. With --once, waits for all.
collect_tasks() {
    local pid task count=${#task_of_pid[@]}
    for pid in "${!task_of_pid[@]}"; do
        [ -n "$once" ] || ! kill -0 "$pid" 2>/dev/null || continue
        task=${task_of_pid[$pid]}
        if wait "$pid"; then
            rm "$task.running"
        else
            echo "(the command has ended with status $?)" >>"$task.running"
            mv "$task.running" "$task.failed"
        fi
        unset "task_of_pid[$pid]"
    done
    [ ${#task_of_pid[@]} != "$count" ]
}
