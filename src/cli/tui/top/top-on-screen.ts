import { toRaftError } from '../../../lib/errors.ts';
import { getNodeLabel } from '../../../operate/health/describe-overview.ts';
import type { ClusterOverview } from '../../../operate/health/overview.ts';
import { Timeline } from '../../../operate/monitor/timeline/timeline.ts';
import type { TopActions } from '../../../operate/monitor/top-actions.ts';
import { type InspectEnd, inspectOnScreen } from '../inspector/inspect-on-screen.ts';
import { terminalSize } from '../screen/full-screen.ts';
import { type Line, line } from '../screen/line.ts';
import { ScreenSession } from '../screen/screen-session.ts';
import { selectedNode } from './top-pages.ts';
import { reduceTop } from './top-reducer.ts';
import { type ActionRequest, initialTopState, type TopEvent, type TopState } from './top-state.ts';
import type { TopTools } from './top-tools.ts';
import { topFrame } from './top-view.ts';

export interface TopRequest {
  readonly samples: AsyncIterable<ClusterOverview>;
  /** The usual time between two of them. */
  readonly intervalMs: number;
  /** Without actions, the view is read-only. */
  readonly actions?: TopActions | undefined;
  /** Only for a local cluster. */
  readonly tools?: TopTools | undefined;
}

/** How the user left the view. */
export type TopEnd = Exclude<TopState['end'], undefined | 'inspect'>;

/** Time between two frames, in milliseconds. */
const FRAME_MS = 100;

/** How long a result stays, in milliseconds. Later it may not be true any more. */
const READING_MS = 4_000;

/** Used until the nodes have answered. */
const NOTHING_KNOWN: ClusterOverview = {
  atMs: 0,
  leader: null,
  leaderForMs: null,
  canWrite: false,
  writes: 'unknown',
  canElect: false,
  toleratedFailures: 0,
  nodes: [],
  configuration: null,
  upgrade: { level: null, levelMax: null, heldBackBy: [] },
  problems: [],
  events: [],
  history: { writesPerSecond: [], commitP99Ms: [] },
};

/**
 * Shows a cluster on the full screen until the user leaves. Standard input and output must be terminals; they are
 * always restored.
 */
export async function topOnScreen(request: TopRequest): Promise<TopEnd> {
  return new Top(request).run();
}

class Top {
  readonly #request: TopRequest;
  #session = new ScreenSession<TopEnd | 'inspect'>();
  #watching: Promise<void> | undefined;
  readonly #timeline: Timeline;
  #state: TopState;
  /** The overview on the screen; undefined until the nodes have answered. */
  #overview: ClusterOverview | undefined;
  #drawnMs = Number.NEGATIVE_INFINITY;
  #nextFrame: NodeJS.Timeout | undefined;
  #reading: NodeJS.Timeout | undefined;

  constructor(request: TopRequest) {
    this.#request = request;
    this.#timeline = new Timeline(request);
    const { actions, tools } = request;
    const can = { mayAct: actions !== undefined, isLocal: tools !== undefined };
    this.#state = initialTopState(terminalSize(), can);
  }

  async run(): Promise<TopEnd> {
    try {
      for (;;) {
        const end = await this.#session.run({
          open: () => this.#open(),
          onKey: (key) => this.#take({ type: 'key', key }),
          onResize: () => this.#resized(),
        });
        if (end !== 'inspect') return end;
        if ((await this.#inspect()) === 'interrupted') return 'interrupted';
        this.#session = new ScreenSession();
      }
    } finally {
      clearTimeout(this.#nextFrame);
      clearTimeout(this.#reading);
    }
  }

  /** Shows the log of the selected node until the user leaves it. Meanwhile the nodes are watched. */
  async #inspect(): Promise<InspectEnd | undefined> {
    const node = this.#selected();
    let message: TopState['message'];
    try {
      const found = await this.#request.tools?.log(node);
      if (found === undefined) return undefined;
      return await inspectOnScreen({ ...found, name: node, isFollowing: false, areSecretsMasked: true });
    } catch (error) {
      message = { text: toRaftError(error).message, isFailure: true };
      return undefined;
    } finally {
      this.#state = { ...this.#state, end: undefined, size: terminalSize(), message };
    }
  }

  #open(): Promise<void> {
    this.#draw();
    this.#watching ??= this.#watch();
    return this.#watching;
  }

  async #watch(): Promise<void> {
    let inked: unknown;
    for await (const overview of this.#request.samples) {
      this.#timeline.add(overview);
      if (!this.#state.isPaused) {
        this.#overview = overview;
        this.#drawSoon();
      }
      this.#readOutput().catch(this.#session.fail);
      // Ink is slow to load, so the first overview is drawn without it.
      if (inked !== this.#session) await this.#session.canvas.loadInk();
      inked = this.#session;
    }
  }

  #take(event: TopEvent): void {
    const { request: before, page, message: shown } = this.#state;
    this.#state = reduceTop(this.#state, event, this.#overview ?? NOTHING_KNOWN, this.#timeline);
    const { end, request, message } = this.#state;
    if (message !== shown) {
      clearTimeout(this.#reading);
      if (message?.isFailure === false)
        this.#reading = setTimeout(() => this.#take({ type: 'read', message }), READING_MS);
    }
    if (end !== undefined) this.#session.end(end);
    if (request?.phase === 'running' && before?.phase !== 'running') {
      this.#act(request).catch(this.#session.fail);
    }
    if (event.type === 'key' && this.#state.page !== page) this.#readOutput().catch(this.#session.fail);
    this.#drawSoon();
  }

  #selected(): string {
    const node = selectedNode(this.#state, this.#overview ?? NOTHING_KNOWN);
    return node === undefined ? '' : getNodeLabel(node);
  }

  /** The output of the node whose page is open. */
  async #readOutput(): Promise<void> {
    const { tools } = this.#request;
    const type = this.#state.page?.type;
    if (tools === undefined || (type !== 'output' && type !== 'node')) return;
    const node = this.#selected();
    const lines = await tools.output(node).catch((error) => [toRaftError(error).message]);
    this.#take({ type: 'output', output: { node, lines } });
  }

  async #act({ action, node }: ActionRequest): Promise<void> {
    try {
      const text = await this.#request.actions?.[action](node);
      this.#take({ type: 'acted', text: text ?? '', isFailure: false });
    } catch (error) {
      // The status has one line. Further lines may be the output of a node.
      const [text = ''] = toRaftError(error).message.split('\n', 1);
      this.#take({ type: 'acted', text, isFailure: true });
    }
  }

  #resized(): void {
    this.#take({ type: 'resized', size: terminalSize() });
    this.#session.canvas.redrawWhole(this.#frame());
  }

  /** Draws now, or when `FRAME_MS` have passed since the last frame. */
  #drawSoon(): void {
    if (this.#nextFrame !== undefined) return;
    const waitMs = this.#drawnMs + FRAME_MS - performance.now();
    if (waitMs <= 0) this.#draw();
    else this.#nextFrame = setTimeout(() => this.#draw(), waitMs);
  }

  #draw(): void {
    this.#nextFrame = undefined;
    this.#drawnMs = performance.now();
    this.#session.canvas.draw(this.#frame());
  }

  #frame(): readonly Line[] {
    return this.#overview === undefined
      ? [line('Asking the nodes...', 'dim')]
      : topFrame(this.#state, this.#overview, this.#timeline);
  }
}
