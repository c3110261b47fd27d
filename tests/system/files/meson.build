files_tests = [
  'clean_unmount',
  'counter',
  'deep_paths',
  'disk_image_ext4',
  'everyday_costs',
  'killed_command',
  'killed_mount',
  'leases',
  'many_links',
  'one_file',
  'outage_told',
  'random_reads',
  'random_writes',
  'removal_killed',
  'same_size_and_time',
  'space_comes_back',
  'sparse_quota',
  'trees_move',
]
foreach name : files_tests
  test(name, bash, args: [files(name + '.sh')], suite: 'system', timeout: 300,
       priority: name in ['killed_command', 'killed_mount'] ? 1 : 0, env: system_env)
endforeach

# A mount beside a plain directory: the same calls, the same results.
compare = executable('compare', 'compare/arguments.c', 'compare/between.c', 'compare/calls.c', 'compare/calls_names.c',
  'compare/guess.c', 'compare/main.c', 'compare/print.c', 'compare/process.c', 'compare/results.c',
  'compare/run.c', 'compare/shrink.c', 'compare/steps.c', 'compare/tree.c', build_by_default: plain)
foreach name, nodes : {'compare': '1', 'compare_three': '3'}
  test(name, bash, args: [files('compare.sh'), nodes], suite: 'system',
       timeout: 300, env: system_env, depends: compare)
endforeach
test('compare_two_mounts', bash, suite: 'system', timeout: 300, depends: compare,
     args: [files('compare.sh'), '3', '50', '1', '--steps', '90'],
     env: {'BUILD': meson.project_build_root(), 'COMPARE_SECOND': '1'})

drop_pages = executable('drop_pages', 'drop_pages.c',
  include_directories: include, link_with: kernel_lib,
  dependencies: [fuse, threads])
test('drop_pages', bash, suite: 'system', timeout: 120,
     args: [files('drop_pages.sh')], env: {'DROP_PAGES': drop_pages.full_path(),
     'BUILD': meson.project_build_root()}, depends: drop_pages)

# The cost per file grows if other tests slow the removal down: a batch of cleanups ends after 250 ms even if it is
# not full, and the count includes background requests.
test('removal_batches', bash, args: [files('removal_batches.sh')], suite: 'system', timeout: 300,
     is_parallel: false, env: system_env)
test('removal_reads', bash, args: [files('removal_reads.sh')], suite: 'system', timeout: 300, env: system_env)
