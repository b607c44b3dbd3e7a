package rockpool.failover;

import alluxio.client.block.BlockWorkerInfo;
import alluxio.client.block.policy.BlockLocationPolicy;
import alluxio.client.block.policy.LocalFirstPolicy;
import alluxio.client.block.policy.options.GetWorkerOptions;
import alluxio.conf.AlluxioConfiguration;
import alluxio.util.network.NetworkAddressUtils;
import alluxio.wire.WorkerNetAddress;
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/** Alluxio's default choice of a worker, among those that answer. A retried write then does not meet the silent one again. */
public final class ResponsiveWorkerPolicy implements BlockLocationPolicy {
  private final AlluxioConfiguration configuration;
  private final BlockLocationPolicy localFirst;

  public ResponsiveWorkerPolicy(AlluxioConfiguration configuration) {
    this.configuration = configuration;
    localFirst = new LocalFirstPolicy(configuration);
  }

  @Override
  public Optional<WorkerNetAddress> getWorker(GetWorkerOptions options) {
    Set<InetSocketAddress> silent = FailureDetector.silentServers();
    if (silent.isEmpty()) {
      return localFirst.getWorker(options);
    }
    List<BlockWorkerInfo> responsive = new ArrayList<>();
    for (BlockWorkerInfo worker : options.getBlockWorkerInfos()) {
      if (!silent.contains(NetworkAddressUtils.getDataPortSocketAddress(worker.getNetAddress(), configuration))) {
        responsive.add(worker);
      }
    }
    return localFirst.getWorker(GetWorkerOptions.defaults().setBlockInfo(options.getBlockInfo()).setBlockWorkerInfos(responsive));
  }
}
