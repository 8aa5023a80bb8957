// The renderers of the commands for etcd, with their output as a pipe gets it.

import * as salvage from '../../../src/foreign/etcd/cli/salvage-lines.ts';
import * as undelete from '../../../src/foreign/etcd/cli/undelete-lines.ts';
import { pipe } from '../../support/piped.ts';

export const renderPlan = pipe(undelete.renderPlan);
export const renderSalvage = pipe(salvage.renderSalvage);
