# Explicit-state models. They take their decisions from the product's rules.
recovery_model = executable('recovery_model', 'recovery.c', include_directories: include,
  link_with: [rules_lib, wire_lib, base_lib], dependencies: cmocka)
test('recovery_model', recovery_model, suite: 'unit', timeout: 120)
if plain
  test('recovery_model_three_faults', recovery_model, args: '3', suite: 'sim', timeout: 300)
endif
