target = executable('fuzz_record_delta', 'fuzz_record_delta.c',
  libfuzzer ? '../fuzz_libfuzzer.c' : '../fuzz_main.c',
  include_directories: [fuzz_include, include_directories('..')], link_with: base_lib,
  link_args: libfuzzer ? ['-fsanitize=fuzzer'] : [])
fuzz_programs += target
test('fuzz record_delta', target, suite: 'fuzz', timeout: 60, args: libfuzzer ? ['-max_len=8192'] : [])
