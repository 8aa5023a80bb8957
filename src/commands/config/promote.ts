import { prose } from '../../cli/base-command.ts';
import { resolveMemberIds } from '../../cli/members/arguments.ts';
import { MembershipCommand, membershipChangeFlags } from '../../cli/members/membership-command.ts';
import { requiredNodesArgument } from '../../cli/node/arguments.ts';
import { getStableMembership, planPromotion } from '../../client/protocol/membership-plan.ts';

export class ConfigPromote extends MembershipCommand {
  static override summary = 'Turn learners into voters.';

  static override description = prose`A learner votes once it has caught up.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %> node6',
    '<%= config.bin %> <%= command.id %> node6 --dry-run',
  ];

  static override strict = false;
  static override args = requiredNodesArgument;
  static override flags = membershipChangeFlags;

  async run(): Promise<void> {
    const { argv, flags } = await this.parse(ConfigPromote);
    await this.changeMembers(flags, async (clusterView, leader) =>
      resolveMemberIds(clusterView, argv).reduce(planPromotion, getStableMembership(leader)),
    );
  }
}
