import * as fc from 'fast-check';
import { SEED } from './scale.ts';

// Vitest loads this file before each test file. By default, fast-check draws a new seed for every property.
fc.configureGlobal({ seed: SEED });
