import { type ComponentChildren, h, render } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type {
  ClusterSummary,
  LoadSummary,
  NodeSummary,
  ProblemSummary,
  ServiceSummary,
  TaskSummary,
} from '#proto/api/live-page.ts';
import type { EndpointPath, ServicePaths } from '#proto/text/service-paths.ts';
import { html } from '../parts/html.ts';

const RECONNECT_MS = 1_000;
const PATHS_EVERY_MS = 1_000;
const EFFECTS_SHOWN = 4;

/** Returns the latest cluster state and whether the connection is open. */
function useFeed(): { picture: ClusterSummary | undefined; live: boolean } {
  const [picture, setPicture] = useState<ClusterSummary>();
  const [live, setLive] = useState(false);
  useEffect(() => {
    let socket: WebSocket;
    let stopped = false;
    const connect = (): void => {
      socket = new WebSocket(`ws://${location.host}/feed`);
      socket.onopen = () => setLive(true);
      socket.onmessage = ({ data }) => setPicture(JSON.parse(data as string) as ClusterSummary);
      socket.onclose = () => {
        setLive(false);
        if (!stopped) setTimeout(connect, RECONNECT_MS);
      };
    };
    connect();
    return () => {
      stopped = true;
      socket.close();
    };
  }, []);
  return { picture, live };
}

/** Returns how requests reach a service now; undefined until it is known and after the service was removed. */
function usePaths(serviceId: string): ServicePaths | undefined {
  const [paths, setPaths] = useState<ServicePaths>();
  useEffect(() => {
    let timer: ReturnType<typeof setTimeout>;
    let stopped = false;
    const ask = async (): Promise<void> => {
      const response = await fetch(`/paths/${serviceId}`).catch(() => undefined);
      const found = response?.ok ? ((await response.json()) as ServicePaths) : undefined;
      if (stopped) return;
      setPaths(found);
      timer = setTimeout(ask, PATHS_EVERY_MS);
    };
    void ask();
    return () => {
      stopped = true;
      clearTimeout(timer);
    };
  }, [serviceId]);
  return paths;
}

function App(): ComponentChildren {
  const { picture, live } = useFeed();
  const [chosen, setChosen] = useState('');
  const choose = (id: string) => () => setChosen(id === chosen ? '' : id);
  if (picture === undefined) return html`<p class="quiet">waiting for the first picture …</p>`;
  return html`
    <header>
      <h1>Shoal</h1>
      <span class=${live ? 'live' : 'stale'}>${live ? 'live' : 'connection lost, trying again'}</span>
      <span class="quiet">leader ${picture.leader || 'none'} · version ${picture.version}</span>
    </header>
    ${picture.problems.map((problem) => html`<${Problem} key=${problem.Key} ...${problem} />`)}
    ${picture.moreProblems > 0 && html`<p class="bad">and ${picture.moreProblems} more problems: <code>shoal status --all</code></p>`}
    ${picture.load && html`<${Load} load=${picture.load} />`}
    <section class="services">${picture.services.map((service) => html`<${Service} key=${service.id} choose=${choose(service.id)} ...${service} />`)}</section>
    ${chosen && html`<${Paths} key=${chosen} serviceId=${chosen} />`}
    <section class="nodes">${picture.nodes.map((node) => html`<${Node} key=${node.id} ...${node} />`)}</section>
  `;
}

function Problem({ Level, Summary, Cause, Effects, Next }: ProblemSummary): ComponentChildren {
  const more = Effects.length - EFFECTS_SHOWN;
  return html`
    <article class=${`problem ${Level}`}>
      <h2>${Level}: ${Summary}</h2>
      ${Cause && html`<p>cause: ${Cause}</p>`}
      ${Effects.slice(0, EFFECTS_SHOWN).map((effect) => html`<p key=${effect.Key}>effect: ${effect.Summary}</p>`)}
      ${more > 0 && html`<p class="quiet">and ${more} more effects</p>`}
      <p>next: <code>${Next}</code></p>
    </article>
  `;
}

function Load({ load }: { load: LoadSummary }): ComponentChildren {
  const versions = Object.entries(load.versions).sort(([a], [b]) => a.localeCompare(b));
  return html`
    <section class="load">
      <div><b>${load.sent.toLocaleString('en')}</b> requests sent</div>
      <div class=${load.failed ? 'bad' : 'good'}><b>${load.failed.toLocaleString('en')}</b> failed</div>
      ${versions.map(([name, count]) => html`<div key=${name}><b>${count.toLocaleString('en')}</b> ${name}</div>`)}
    </section>
  `;
}

function Service({ choose, ...service }: ServiceSummary & { choose: () => void }): ComponentChildren {
  const isIdle = service.health === 'completed' || service.health === 'scheduled';
  const share = isIdle || service.wanted === 0 ? 1 : Math.min(1, service.running / service.wanted);
  return html`
    <article class="service">
      <h2><button title="show the way of its requests" onClick=${choose}>${service.name}</button> <span class="quiet">${service.image} ${service.ports.join(' ')}</span></h2>
      <div class="bar"><i style=${{ width: `${share * 100}%` }}></i></div>
      <p><b class=${service.health}>${service.health}</b> ${!isIdle && `· ${service.running} of ${service.wanted} tasks`} ${service.update && html`<${Update} ...${service.update} />`}</p>
    </article>
  `;
}

/** Draws the request paths to the tasks: from outside through a published port, from containers through a virtual IP. */
function Paths({ serviceId }: { serviceId: string }): ComponentChildren {
  const paths = usePaths(serviceId);
  if (paths === undefined) return html`<p class="quiet">no ways are known yet</p>`;
  const { Name, Ports, VirtualIPs, Endpoints, AnsweredBy } = paths;
  return html`
    <article class="paths">
      <h2>Requests to ${Name} <span class="quiet">open connections through ${AnsweredBy}</span></h2>
      <div class="ways">
        ${Ports.map(
          ({ PublishedPort, Protocol, PublishMode, TargetPort }) => html`
            <div class="way" key=${`${PublishedPort}/${Protocol}`}>
              <span>port <b>${PublishedPort}/${Protocol}</b></span>
              <span>${PublishMode === 'host' ? 'nodes with a task' : 'every node'}</span>
              <span>port ${TargetPort} of</span>
            </div>`,
        )}
        ${VirtualIPs.map(
          ({ Network, Addr }) => html`
            <div class="way" key=${Addr}><span>network ${Network}</span><span><b>${Addr}</b></span></div>`,
        )}
      </div>
      <div class="ends">${Endpoints.map((end) => html`<${End} key=${end.TaskID} ...${end} />`)}</div>
    </article>
  `;
}

function End({ Name, Node, State, Active, Connections }: EndpointPath): ComponentChildren {
  const isUsed = Active !== false;
  return html`
    <div class=${isUsed ? 'end' : 'end leaving'} title=${isUsed ? '' : 'gets no new connections'}>
      <b>${Name}</b> <span class="quiet">${Node} · ${State}</span> ${Connections ?? '–'} open
    </div>
  `;
}

function Update({ state, message }: { state: string; message: string }): ComponentChildren {
  return html`<span class=${`update ${state}`} title=${message}>${state.replaceAll('_', ' ')}</span>`;
}

function Node(node: NodeSummary): ComponentChildren {
  const state = node.availability === 'active' ? node.state : `${node.state}, ${node.availability}`;
  return html`
    <article class=${`node ${node.state} ${node.availability}`}>
      <h2>${node.name} <span class="quiet">${node.leader ? 'leader' : node.role} · ${state}</span></h2>
      ${node.conditions.map((condition) => html`<p class="bad">${condition}</p>`)}
      <div class="tasks">
        ${node.tasks.map((task) => html`<${Task} key=${task.id} ...${task} />`)}
        ${node.more > 0 && html`<span class="quiet">and ${node.more} more</span>`}
      </div>
    </article>
  `;
}

function Task(task: TaskSummary): ComponentChildren {
  const classes = ['task', task.state, task.current ? 'current' : 'older', task.leaving ? 'leaving' : ''];
  return html`<span class=${classes.join(' ')} title=${`${task.name}: ${task.state}`}>${task.name}</span>`;
}

render(h(App, {}), document.body);
