// A setup file. Its hook is registered first, so it runs after the hooks in which a test file stops its own nodes.

import { afterAll } from 'vitest';
import { killRunningCommands } from './running-commands.ts';

afterAll(killRunningCommands);
