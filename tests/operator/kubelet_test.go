package operator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/clientcmd"
)

const (
	namespace = "tailscale"
	// finalizer keeps a deleted pod until its process exits. The API server waits only for pods that have a node.
	finalizer   = "example.com/kubelet"
	gracePeriod = 30 * time.Second
)

// entrypoints maps the images that the kubelet runs to their programs.
var entrypoints = map[string]string{
	"tailscale/k8s-operator": "k8s-operator",
	"tailscale/k8s-proxy":    "k8s-proxy",
	"tailscale/tailscale":    "containerboot",
}

// errNotReady means that a pod needs an object that doesn't exist yet.
var errNotReady = errors.New("not ready")

// kubelet runs the pods of the operator's namespace, with the environment, volumes and service accounts of their specs.
type kubelet struct {
	api corev1client.CoreV1Interface
	// fault is the first failure, after which no pod is started or updated.
	fault atomic.Pointer[error]
	// names maps pod addresses to pod names.
	names sync.Map

	mu      sync.Mutex
	running map[types.UID]*runningPod
}

type runningPod struct {
	*container
	// stopped is when the pod was deleted or killed.
	stopped time.Time
}

// objects has the files of each Secret and ConfigMap.
type objects struct {
	secrets, configMaps map[string]map[string]string
}

func kubernetesDir() string {
	return filepath.Dir(os.Getenv("KUBECONFIG"))
}

func startKubelet() error {
	config, err := clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG"))
	if err != nil {
		return err
	}
	config.QPS = -1
	api, err := corev1client.NewForConfig(config)
	if err != nil {
		return err
	}
	pods = &kubelet{api: api, running: map[types.UID]*runningPod{}}
	go func() {
		for range time.Tick(500 * time.Millisecond) {
			if err := pods.sync(context.Background()); err != nil {
				pods.fault.Store(&err)
				return
			}
		}
	}()
	return nil
}

func (k *kubelet) failure() error {
	if err := k.fault.Load(); err != nil {
		return *err
	}
	return nil
}

func (k *kubelet) nameAt(address string) string {
	if name, ok := k.names.Load(address); ok {
		return name.(string)
	}
	return address
}

// find returns the running pod whose name starts with this prefix.
func (k *kubelet) find(prefix string) (*runningPod, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, pod := range k.running {
		if strings.HasPrefix(pod.name, prefix) && pod.stopped.IsZero() {
			return pod, nil
		}
	}
	return nil, fmt.Errorf("no pod named %s* is running", prefix)
}

// kill simulates the failure of a pod's host. The pod stays down until it is deleted.
func (k *kubelet) kill(name string) error {
	pod, err := k.find(name)
	if err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	pod.stopped = time.Now()
	return pod.process.Kill()
}

func (k *kubelet) sync(ctx context.Context) error {
	list, err := k.api.Pods(namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	sources, err := k.listObjects(ctx)
	if err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, pod := range list.Items {
		err := k.syncPod(ctx, &pod, sources)
		if err != nil && !errors.Is(err, errNotReady) && !apierrors.IsNotFound(err) {
			return fmt.Errorf("pod %s: %w", pod.Name, err)
		}
	}
	return nil
}

func (k *kubelet) listObjects(ctx context.Context) (objects, error) {
	all := objects{map[string]map[string]string{}, map[string]map[string]string{}}
	secrets, err := k.api.Secrets(namespace).List(ctx, metav1.ListOptions{FieldSelector: "type=Opaque"})
	if err != nil {
		return all, err
	}
	for _, secret := range secrets.Items {
		all.secrets[secret.Name] = asText(secret.Data)
	}
	configMaps, err := k.api.ConfigMaps(namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return all, err
	}
	for _, configMap := range configMaps.Items {
		files := asText(configMap.BinaryData)
		for name, text := range configMap.Data {
			files[name] = text
		}
		all.configMaps[configMap.Name] = files
	}
	return all, nil
}

func asText(data map[string][]byte) map[string]string {
	files := map[string]string{}
	for name, bytes := range data {
		files[name] = string(bytes)
	}
	return files
}

func (k *kubelet) syncPod(ctx context.Context, pod *corev1.Pod, sources objects) error {
	running := k.running[pod.UID]
	switch {
	case pod.DeletionTimestamp != nil:
		return k.stopPod(ctx, pod, running)
	case running == nil:
		return k.startPod(ctx, pod, sources)
	case running.exited.Load():
		// Containers are not restarted. A proxy exits by itself when the operator deletes its node.
		return nil
	default:
		return updateVolumes(pod, running.container, sources)
	}
}

func (k *kubelet) startPod(ctx context.Context, pod *corev1.Pod, sources objects) error {
	spec := pod.Spec.Containers[0]
	image, _, _ := strings.Cut(spec.Image, ":")
	entrypoint, ok := entrypoints[image]
	if !ok {
		return fmt.Errorf("unknown image %s", spec.Image)
	}
	c, err := newContainer(pod.Name)
	if err != nil {
		return err
	}
	variables, err := podEnvironment(pod, c.address())
	if err != nil {
		return err
	}
	if err := updateVolumes(pod, c, sources); err != nil {
		return err
	}
	if err := checkServerURL(entrypoint, variables, c, sources); err != nil {
		return err
	}
	if err := k.mountTokens(ctx, pod, c, sources); err != nil {
		return err
	}
	if err := k.patch(ctx, pod, fmt.Sprintf(`{"metadata": {"finalizers": [%q]}}`, finalizer)); err != nil {
		return err
	}
	var environment []string
	for name, value := range variables {
		environment = append(environment, name+"="+value)
	}
	k.names.Store(c.address(), pod.Name)
	if err := c.start(environment, entrypoint); err != nil {
		return err
	}
	k.running[pod.UID] = &runningPod{container: c}
	return k.patch(ctx, pod, fmt.Sprintf(`{"status": {"phase": "Running", "podIP": %q, "podIPs": [{"ip": %[1]q}],
		"conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": %q}]}}`,
		c.address(), time.Now().UTC().Format(time.RFC3339)), "status")
}

func (k *kubelet) stopPod(ctx context.Context, pod *corev1.Pod, running *runningPod) error {
	switch {
	case running == nil || running.exited.Load():
		delete(k.running, pod.UID)
		if slices.Contains(pod.Finalizers, finalizer) {
			return k.patch(ctx, pod, fmt.Sprintf(`{"metadata": {"$deleteFromPrimitiveList/finalizers": [%q]}}`, finalizer))
		}
	case running.stopped.IsZero():
		running.stopped = time.Now()
		running.process.Signal(syscall.SIGTERM)
	case time.Since(running.stopped) > gracePeriod:
		running.process.Kill()
	}
	return nil
}

func (k *kubelet) patch(ctx context.Context, pod *corev1.Pod, patch string, subresources ...string) error {
	_, err := k.api.Pods(namespace).Patch(ctx, pod.Name, types.StrategicMergePatchType, []byte(patch),
		metav1.PatchOptions{}, subresources...)
	return err
}

func podEnvironment(pod *corev1.Pod, address string) (map[string]string, error) {
	fields := map[string]string{
		"metadata.name": pod.Name, "metadata.namespace": pod.Namespace, "metadata.uid": string(pod.UID),
		"spec.serviceAccountName": pod.Spec.ServiceAccountName, "status.podIP": address, "status.podIPs": address,
	}
	variables := map[string]string{"KUBERNETES_SERVICE_HOST": apiServerIP, "KUBERNETES_SERVICE_PORT": "443"}
	for _, variable := range pod.Spec.Containers[0].Env {
		value := variable.Value
		for name, known := range variables {
			value = strings.ReplaceAll(value, "$("+name+")", known)
		}
		if source := variable.ValueFrom; source != nil {
			if source.FieldRef == nil || fields[source.FieldRef.FieldPath] == "" {
				return nil, fmt.Errorf("unsupported source for the variable %s", variable.Name)
			}
			value = fields[source.FieldRef.FieldPath]
		}
		variables[variable.Name] = value
	}
	return variables, nil
}

// mounts returns the volume at each mount path.
func mounts(pod *corev1.Pod) map[string]corev1.Volume {
	volumes := map[string]corev1.Volume{}
	for _, mount := range pod.Spec.Containers[0].VolumeMounts {
		index := slices.IndexFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == mount.Name })
		volumes[mount.MountPath] = pod.Spec.Volumes[index]
	}
	return volumes
}

// updateVolumes copies a pod's Secrets and ConfigMaps to its container.
func updateVolumes(pod *corev1.Pod, c *container, sources objects) error {
	for path, volume := range mounts(pod) {
		var files map[string]string
		var items []corev1.KeyToPath
		switch {
		case volume.Secret != nil:
			files, items = sources.secrets[volume.Secret.SecretName], volume.Secret.Items
		case volume.ConfigMap != nil:
			files, items = sources.configMaps[volume.ConfigMap.Name], volume.ConfigMap.Items
		default:
			continue
		}
		if files == nil {
			return errNotReady
		}
		if len(items) > 0 {
			selected := map[string]string{}
			for _, item := range items {
				selected[item.Path] = files[item.Key]
			}
			files = selected
		}
		// A running proxy reloads its configuration.
		for name, text := range files {
			if isTailscaledConfig(name) {
				if err := checkConfig(text); err != nil {
					return err
				}
			}
		}
		if err := c.setVolume(path, files); err != nil {
			return err
		}
	}
	return nil
}

// mountTokens fills a pod's projected volumes, which contain service account tokens.
func (k *kubelet) mountTokens(ctx context.Context, pod *corev1.Pod, c *container, sources objects) error {
	authority := sources.configMaps["kube-root-ca.crt"]["ca.crt"]
	if authority == "" {
		return errNotReady
	}
	for path, volume := range mounts(pod) {
		if volume.Projected == nil {
			continue
		}
		projection := volume.Projected.Sources[0].ServiceAccountToken
		request := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{Audiences: strings.Fields(projection.Audience)}}
		request, err := k.api.ServiceAccounts(namespace).CreateToken(ctx, pod.Spec.ServiceAccountName, request, metav1.CreateOptions{})
		if err != nil {
			return err
		}
		files := map[string]string{projection.Path: request.Status.Token, "ca.crt": authority, "namespace": namespace}
		if err := c.setVolume(path, files); err != nil {
			return err
		}
	}
	return nil
}

// checkServerURL returns an error unless a program is configured to use the replicas instead of Tailscale's service.
// Operator 1.102.5 omits the URL for a PeerRelay, for example.
func checkServerURL(entrypoint string, variables map[string]string, c *container, sources objects) error {
	switch entrypoint {
	case "k8s-operator":
		return checkURL(variables["OPERATOR_LOGIN_SERVER"])
	case "k8s-proxy":
		files := sources.secrets[strings.TrimPrefix(variables["TS_K8S_PROXY_CONFIG"], "kube:"+namespace+"/")]
		if files == nil {
			return errNotReady
		}
		return checkConfig(files["config.hujson"])
	default:
		// updateVolumes has checked the contents.
		for name := range c.volumes[variables["TS_EXPERIMENTAL_VERSIONED_CONFIG_DIR"]] {
			if isTailscaledConfig(name) {
				return nil
			}
		}
		return errors.New("refusing to run a proxy that has no configuration file")
	}
}

func isTailscaledConfig(name string) bool {
	return strings.HasPrefix(name, "cap-")
}

func checkConfig(text string) error {
	var config struct{ ServerURL string }
	if err := json.Unmarshal([]byte(text), &config); err != nil {
		return err
	}
	return checkURL(config.ServerURL)
}

func checkURL(url string) error {
	if url != serverURL {
		return fmt.Errorf("refusing to run with the server URL %q instead of %q", url, serverURL)
	}
	return nil
}

func TestKubeletRefusesConfigWithoutServerURL(t *testing.T) {
	pod := &corev1.Pod{Spec: corev1.PodSpec{
		Containers: []corev1.Container{{VolumeMounts: []corev1.VolumeMount{{Name: "config", MountPath: "/etc/tsconfig"}}}},
		Volumes: []corev1.Volume{
			{Name: "config", VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: "proxy"}}},
		},
	}}
	c := &container{root: t.TempDir(), volumes: map[string]map[string]string{}}
	sources := objects{secrets: map[string]map[string]string{"proxy": {"cap-106.hujson": `{"Version": "alpha0"}`}}}
	if err := updateVolumes(pod, c, sources); err == nil || len(c.volumes) > 0 {
		t.Errorf("the configuration was accepted: %v", err)
	}
	if checkServerURL("containerboot", nil, c, sources) == nil {
		t.Error("a proxy without a configuration was accepted")
	}
}
