# Fuzz targets: one line a decoder. In the normal build each is a short test; with CC=clang-22 and
# -Dc_args=-fsanitize=fuzzer-no-link each is a libFuzzer program. Both run a fixed number of inputs from a
# fixed seed. If FUZZ_SECONDS is set, they run for that time instead.
fuzz_targets = {
  'admin_list': [rules_lib],
  'acl': [fs_lib],
  'bucket_records': [fs_lib, wire_lib],
  'client': [wire_lib],
  'core': [core_lib],
  'cursor': [wire_lib],
  'entry': [wire_lib],
  'file_pages': [wire_lib],
  'file_record': [fs_lib, wire_lib],
  'frame': [wire_lib],
  'handover': [kernel_lib, wire_lib],
  'history_settings': [rules_lib],
  'http_fields': [http_text_lib],
  'http_headers': [http_text_lib],
  'image': [base_lib],
  'layout': [rules_lib],
  'leftovers': [fs_lib, wire_lib],
  'listing_row': [rules_lib],
  'lock_record': [fs_lib],
  'loss_list': [rules_lib],
  'messages': [wire_lib],
  'options': [options_lib],
  'progress': [core_lib],
  'fuse_wire': [kernel_lib, wire_lib],
  'frames': [rules_lib],
  'record': [rules_lib],
  'reports': [fs_lib, wire_lib],
  'right': [rules_lib],
  'secret': [secret_lib, base_lib],
  'summary': [core_lib],
  'swim': [core_lib],
  'verdict': [verdict_lib],
  'xattr': [fs_lib, wire_lib],
}
fuzz_objects = {'core': disk_model_objects}
fuzz_dependencies = {'secret': openssl, 'verdict': jansson}

libfuzzer = '-fsanitize=fuzzer-no-link' in get_option('c_args')
fuzz_include = [include, include_directories('.', '../unit', '..')]
fuzz_driver = declare_dependency(include_directories: fuzz_include,
  link_whole: static_library('fuzz_driver', libfuzzer ? 'fuzz_libfuzzer.c' : 'fuzz_main.c',
    include_directories: fuzz_include),
  link_args: libfuzzer ? ['-fsanitize=fuzzer'] : [])
fuzz_programs = {}
foreach name, libs : fuzz_targets
  fuzz_programs += {name: executable('fuzz_' + name, 'fuzz_' + name + '.c', objects: fuzz_objects.get(name, []),
    link_with: libs, dependencies: [fuzz_driver, fuzz_dependencies.get(name, [])])}
endforeach
subdir('backup')
subdir('classes')
subdir('cli')
subdir('disks')
subdir('mirror')
subdir('platform')
subdir('s3')
subdir('trees')

# The number of inputs that take about a second in the normal build.
usual_runs = 1000000
fewer_runs = {'core': 2000, 'summary': 3000, 'progress': 5000, 'verdict': 20000, 'options': 50000,
              'mirror_plan': 100000, 'mirror_state': 200000}
foreach name : ['admin_list', 'backup_label', 'cursor', 'file_pages', 'frames', 'handover', 'leftovers', 'loss_list', 's3_cors', 's3_form',
                's3_form_policy', 's3_lifecycle', 's3_payload', 's3_policy', 's3_request', 's3_tags', 's3_versions',
                's3_xml', 'secret', 'trash_list']
  fewer_runs += {name: 200000}
endforeach
all_fuzz_programs = []
foreach name, program : fuzz_programs
  all_fuzz_programs += program
  runs = fewer_runs.get(name, usual_runs)
  if libfuzzer
    arguments = ['-max_len=8192', '-seed=1', '-runs=@0@'.format(runs / 10)]
  else
    arguments = ['--runs', '@0@'.format(plain ? runs : runs / 4)]
  endif
  test('fuzz ' + name, program, args: arguments, suite: 'fuzz', timeout: 60)
endforeach
alias_target('fuzz_targets', all_fuzz_programs)
