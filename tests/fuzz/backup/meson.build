foreach name : ['backup_index', 'backup_label', 'pax_records']
  target = executable('fuzz_' + name, 'fuzz_' + name + '.c', backup_decoder_sources,
    libfuzzer ? '../fuzz_libfuzzer.c' : '../fuzz_main.c',
    include_directories: [fuzz_include, include_directories('..')],
    link_with: [fs_lib, wire_lib, base_lib], dependencies: jansson,
    link_args: libfuzzer ? ['-fsanitize=fuzzer'] : [])
  fuzz_programs += target
  test('fuzz ' + name, target, suite: 'fuzz', timeout: 60, args: libfuzzer ? ['-max_len=8192'] : [])
endforeach

target = executable('fuzz_bucket_copies', 'fuzz_bucket_copies.c', bucket_decoder_sources,
  libfuzzer ? '../fuzz_libfuzzer.c' : '../fuzz_main.c',
  include_directories: [fuzz_include, include_directories('..')],
  link_with: [fs_lib, rules_lib, wire_lib, base_lib], dependencies: jansson,
  link_args: libfuzzer ? ['-fsanitize=fuzzer'] : [])
fuzz_programs += target
test('fuzz bucket_copies', target, suite: 'fuzz', timeout: 60, args: libfuzzer ? ['-max_len=8192'] : [])
